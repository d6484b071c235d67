upstream-fails:
  They always skip themselves:
    - "[sig-api-machinery] API priority and fairness should ensure that requests can't be drowned out (fairness)"
    - "[sig-api-machinery] API priority and fairness should ensure that requests can't be drowned out (priority)"
    - "[sig-storage] CSI Volumes [Driver: csi-hostpath] [Testpattern: CSI Ephemeral-volume (default fs)] ephemeral should support expansion of pvcs created for ephemeral pvcs"
    - "[sig-storage] CSI Volumes [Driver: csi-hostpath] [Testpattern: Dynamic PV (block volmode)] provisioning should mount multiple PV pointing to the same storage on the same node"
    - "[sig-storage] CSI Volumes [Driver: csi-hostpath] [Testpattern: Generic Ephemeral-volume (block volmode) (late-binding)] ephemeral should create read-only inline ephemeral volume"
    - "[sig-storage] CSI Volumes [Driver: csi-hostpath] [Testpattern: Generic Ephemeral-volume (default fs) (immediate-binding)] ephemeral should support multiple inline ephemeral volumes"
    - "[sig-storage] PersistentVolumes-local [LocalVolumeType: block] Set fsGroup for local volume should set different fsGroup for second pod if first pod is deleted"
  They skip themselves for upstream's description of the hostpath driver:
    - "[sig-storage] CSI Volumes [Driver: csi-hostpath] [Testpattern: Dynamic PV (block volmode)] provisioning should provision storage with mount options"
    - "[sig-storage] CSI Volumes [Driver: csi-hostpath] [Testpattern: Dynamic PV (block volmode)] provisioning should provision storage with pvc data source (ROX mode)"
    - "[sig-storage] CSI Volumes [Driver: csi-hostpath] [Testpattern: Dynamic PV (default fs)] provisioning should provision storage with mount options"
    - "[sig-storage] CSI Volumes [Driver: csi-hostpath] [Testpattern: Dynamic PV (default fs)] provisioning should provision storage with pvc data source (ROX mode)"
  They need API versions that Kubernetes 1.37 does not serve:
    - "[sig-auth] SelfSubjectReview testing SSR in different API groups authentication/v1alpha1"
    - "[sig-auth] SelfSubjectReview testing SSR in different API groups authentication/v1beta1"
  They need Windows nodes:
    - "[sig-windows] Hybrid cluster network for all supported CNIs should have stable networking for Linux and Windows pods"
    - "[sig-windows] Services should be able to create a functioning NodePort service for Windows"
  The lab's kernel has no AppArmor:
    - "[sig-node] AppArmor load AppArmor profiles can disable an AppArmor profile, using unconfined"
    - "[sig-node] AppArmor load AppArmor profiles should enforce an AppArmor profile specified in annotations"
    - "[sig-node] AppArmor load AppArmor profiles should enforce an AppArmor profile specified on the container"
    - "[sig-node] AppArmor load AppArmor profiles should enforce an AppArmor profile specified on the pod"
  The lab's kernel has no dummy network devices:
    - "[sig-node] PrivilegedPod should enable privileged commands [LinuxOnly] [NodeConformance]"
  The lab's kernel has no NFS, and the lab no image of an NFS server:
    - "[sig-storage] PersistentVolumes NFS when invoking the Recycle reclaim policy should test that a PV becomes Available and is clean after the PVC is deleted."
    - "[sig-storage] PersistentVolumes NFS with Single PV - PVC pairs create a PV and a pre-bound PVC: test phase transition timestamp is set"
    - "[sig-storage] PersistentVolumes NFS with Single PV - PVC pairs create a PV and a pre-bound PVC: test phase transition timestamp multiple updates"
    - "[sig-storage] PersistentVolumes NFS with Single PV - PVC pairs create a PV and a pre-bound PVC: test write access"
    - "[sig-storage] PersistentVolumes NFS with Single PV - PVC pairs create a PV: test phase transition timestamp is set and phase is Available"
    - "[sig-storage] PersistentVolumes NFS with Single PV - PVC pairs create a PVC and a pre-bound PV: test write access"
    - "[sig-storage] PersistentVolumes NFS with Single PV - PVC pairs create a PVC and non-pre-bound PV: test write access"
    - "[sig-storage] PersistentVolumes NFS with Single PV - PVC pairs create a PVC and use it multiple times in a single pod"
    - "[sig-storage] PersistentVolumes NFS with Single PV - PVC pairs should create a non-pre-bound PV and PVC: test write access"
    - "[sig-storage] PersistentVolumes NFS with multiple PVs and PVCs all in same ns should create 2 PVs and 4 PVCs: test write access"
    - "[sig-storage] PersistentVolumes NFS with multiple PVs and PVCs all in same ns should create 3 PVs and 3 PVCs: test write access"
internals:
  It lists the names of kube-apiserver's start-up hooks:
    - "[sig-api-machinery] health handlers should contain necessary checks"
