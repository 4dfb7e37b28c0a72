terraform {
  required_providers {
    vault = { source = "registry.terraform.io/hashicorp/vault" }
  }
}

provider "vault" {}

variable "key" {}
variable "audience" {}

resource "vault_mount" "kv" {
  path    = "kv"
  type    = "kv"
  options = { version = "2" }
}

resource "vault_kv_secret_v2" "db" {
  mount     = vault_mount.kv.path
  name      = "db"
  data_json = jsonencode({ password = "example" })
}

data "vault_policy_document" "app" {
  rule {
    path         = "${vault_mount.kv.path}/data/*"
    capabilities = ["read"]
    description  = "The secrets of the application"
  }
}

resource "vault_policy" "app" {
  name   = "app"
  policy = data.vault_policy_document.app.hcl
}

resource "vault_jwt_auth_backend" "ci" {
  path                   = "ci"
  jwt_validation_pubkeys = [var.key]
  bound_issuer           = "https://ci.example"
}

resource "vault_jwt_auth_backend_role" "deploy" {
  backend         = vault_jwt_auth_backend.ci.path
  role_name       = "deploy"
  role_type       = "jwt"
  user_claim      = "sub"
  bound_audiences = [var.audience]
  bound_claims    = { ref = "main,release" }
  token_policies  = [vault_policy.app.name]
}

resource "vault_auth_backend" "approle" {
  type = "approle"
  tune {
    default_lease_ttl = "1h"
    max_lease_ttl     = "2h"
  }
}

resource "vault_approle_auth_backend_role" "web" {
  backend        = vault_auth_backend.approle.path
  role_name      = "web"
  token_policies = [vault_policy.app.name]
}

resource "vault_approle_auth_backend_role_secret_id" "web" {
  backend   = vault_auth_backend.approle.path
  role_name = vault_approle_auth_backend_role.web.role_name
}

resource "vault_auth_backend" "kubernetes" {
  type = "kubernetes"
}

resource "vault_kubernetes_auth_backend_config" "cluster" {
  backend         = vault_auth_backend.kubernetes.path
  kubernetes_host = "https://cluster.example"
}

resource "vault_kubernetes_auth_backend_role" "web" {
  backend                          = vault_auth_backend.kubernetes.path
  role_name                        = "web"
  bound_service_account_names      = ["web"]
  bound_service_account_namespaces = ["shop"]
  token_policies                   = [vault_policy.app.name]
}

resource "vault_token" "app" {
  policies = [vault_policy.app.name]
  ttl      = "10m"
}

output "login" {
  sensitive = true
  value = jsonencode({
    role_id   = vault_approle_auth_backend_role.web.role_id
    secret_id = vault_approle_auth_backend_role_secret_id.web.secret_id
  })
}
