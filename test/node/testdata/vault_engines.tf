terraform {
  required_providers {
    vault = { source = "registry.terraform.io/hashicorp/vault" }
  }
}

# A child token belongs to a tenant, so it may not connect to the database of the test, which is on loopback.
provider "vault" {
  skip_child_token = true
}

variable "address" {}

resource "vault_mount" "engine" {
  for_each = toset(["kv", "transit", "database"])
  path     = "tofu/${each.key}"
  type     = each.key
}

resource "vault_kv_secret" "smtp" {
  path      = "${vault_mount.engine["kv"].path}/smtp"
  data_json = jsonencode({ password = "example" })
}

resource "vault_transit_secret_backend_key" "files" {
  backend          = vault_mount.engine["transit"].path
  name             = "files"
  deletion_allowed = true
}

resource "vault_database_secret_backend_connection" "main" {
  backend       = vault_mount.engine["database"].path
  name          = "main"
  allowed_roles = ["*"]
  postgresql {
    connection_url = "postgresql://{{username}}:{{password}}@${var.address}/postgres"
    username       = "keeper"
    password       = "CANARY-admin"
  }
}

resource "vault_database_secret_backend_role" "app" {
  backend             = vault_mount.engine["database"].path
  name                = "app"
  db_name             = vault_database_secret_backend_connection.main.name
  creation_statements = ["CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}' IN ROLE reports"]
  default_ttl         = 3600
}

resource "vault_database_secret_backend_static_role" "reports" {
  backend         = vault_mount.engine["database"].path
  name            = "reports"
  db_name         = vault_database_secret_backend_connection.main.name
  username        = "reports"
  rotation_period = 86400
}
