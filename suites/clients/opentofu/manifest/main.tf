variable "size" {
  type = number
}

resource "kubernetes_manifest" "widget" {
  manifest = {
    apiVersion = "example.com/v1"
    kind       = "Widget"
    metadata   = { name = "one", namespace = var.namespace }
    spec       = { size = var.size }
  }
}

# It has a quantity and an int-or-string, whose types the provider finds by their names in the OpenAPI document.
resource "kubernetes_manifest" "deployment" {
  manifest = {
    apiVersion = "apps/v1"
    kind       = "Deployment"
    metadata   = { name = "web", namespace = var.namespace }
    spec = {
      minReadySeconds = var.size
      selector        = { matchLabels = { app = "web" } }
      strategy        = { rollingUpdate = { maxSurge = 1, maxUnavailable = "50%" } }
      template = {
        metadata = { labels = { app = "web" } }
        spec = {
          terminationGracePeriodSeconds = 1
          containers = [{
            name           = "web"
            image          = "balsa.local/busybox:1"
            command        = ["httpd", "-f"]
            readinessProbe = { tcpSocket = { port = 80 }, periodSeconds = 1 }
            resources      = { requests = { cpu = "10m" } }
          }]
        }
      }
    }
  }
  wait {
    rollout = true
  }
}
