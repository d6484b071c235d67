variable "kubeconfig" {
  type = string
}

variable "namespace" {
  type = string
}

provider "kubernetes" {
  config_path = var.kubeconfig
}
