# The objects that Traefik's Helm chart installs, besides CRDs and RBAC. traefik.sh fills in the version.
apiVersion: v1
kind: ServiceAccount
metadata: {name: traefik-ingress-controller}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: traefik
  annotations: {ingressclass.kubernetes.io/is-default-class: "true"}
spec: {controller: traefik.io/ingress-controller}
---
apiVersion: v1
kind: Service
metadata: {name: traefik}
spec:
  type: LoadBalancer
  selector: {app.kubernetes.io/name: traefik}
  ports:
    - {name: web, port: 80, targetPort: web}
    - {name: websecure, port: 443, targetPort: websecure}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: traefik}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: traefik}
  template:
    metadata:
      labels: {app.kubernetes.io/name: traefik}
    spec:
      # It must keep running while the control plane restarts.
      nodeSelector: {kubernetes.io/hostname: w1}
      serviceAccountName: traefik-ingress-controller
      securityContext: {runAsUser: 65532, runAsGroup: 65532, runAsNonRoot: true}
      containers:
        - name: traefik
          image: docker.io/traefik:vVERSION
          args:
            - --entryPoints.traefik.address=:8080/tcp
            - --entryPoints.web.address=:8000/tcp
            - --entryPoints.web.http.middlewares=default-mark@kubernetescrd
            - --entryPoints.websecure.address=:8443/tcp
            - --entryPoints.websecure.http.tls=true
            - --ping=true
            - --providers.kubernetescrd
            - --providers.kubernetesingress
            - --providers.kubernetesingress.ingressendpoint.publishedservice=default/traefik
            - --global.checkNewVersion=false
            - --log.level=INFO
          ports:
            - {name: traefik, containerPort: 8080}
            - {name: web, containerPort: 8000}
            - {name: websecure, containerPort: 8443}
          readinessProbe:
            httpGet: {path: /ping, port: 8080}
          livenessProbe:
            httpGet: {path: /ping, port: 8080}
            timeoutSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: mark}
spec:
  headers:
    customResponseHeaders: {X-Served-By: traefik}
