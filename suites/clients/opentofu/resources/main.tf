resource "kubernetes_config_map_v1" "settings" {
  metadata {
    name      = "settings"
    namespace = var.namespace
  }
  data = { word = "hello" }
}

# The provider waits for the rollout.
resource "kubernetes_deployment_v1" "web" {
  metadata {
    name      = "web"
    namespace = var.namespace
  }
  spec {
    selector {
      match_labels = { app = "web" }
    }
    template {
      metadata {
        labels = { app = "web" }
      }
      spec {
        termination_grace_period_seconds = 1
        container {
          name    = "web"
          image   = "balsa.local/busybox:1"
          command = ["sh", "-c", "echo first line; exec httpd -f"]
          resources {
            requests = { cpu = "0.01", memory = "8Mi" }
          }
        }
      }
    }
  }
}

resource "kubernetes_service_v1" "web" {
  metadata {
    name      = "web"
    namespace = var.namespace
  }
  spec {
    selector = { app = "web" }
    port {
      port = 80
    }
  }
}
