# Renders the script that an instance runs at its first boot. It holds no secret, and no value is ever part of a command.

variable "deployment" {
  description = "What all instances of a deployment share."
  type = object({
    bucket         = string
    region         = string
    zone           = string
    hub_names      = list(string)
    namespace      = string
    generation     = string
    package_sha256 = string
    is_standby     = optional(bool, false)
    standby        = optional(object({ bucket = string, region = string, settings = map(string) }))
  })
}

variable "node" {
  description = "The role, and the name of the hub node or of the spoke."
  type = object({
    role      = string
    name      = string
    cache_gib = optional(number, 10)
    disks     = optional(number, 0) # of instance storage, for the cache
    nfs       = optional(bool, false)
    balanced  = optional(bool, false) # it is behind a load balancer for NFS
  })
}

locals {
  hub_hosts = [for name in var.deployment.hub_names : "${name}.${var.deployment.zone}"]

  settings = {
    role           = var.node.role
    name           = var.node.name
    bucket         = var.deployment.bucket
    region         = var.deployment.region
    zone           = var.deployment.zone
    hub_nodes      = tostring(length(var.deployment.hub_names))
    namespace      = var.deployment.namespace
    generation     = var.deployment.generation
    package_sha256 = var.deployment.package_sha256
    is_standby     = tostring(var.deployment.is_standby)
    balanced       = tostring(var.node.balanced)
    disks          = tostring(var.node.disks)
  }

  files = {
    "/etc/spokefs/aws.settings"                 = join("", [for key, value in local.settings : "${key}='${replace(value, "'", "'\\''")}'\n"])
    "/etc/spokefs/${var.node.role}.toml"        = templatefile("${path.module}/${var.node.role}.toml.tftpl", merge(var.deployment, var.node, { hub_hosts = local.hub_hosts }))
    "/etc/systemd/system/spokefs-aws.service"   = file("${path.module}/spokefs-aws.service")
    "/etc/systemd/system/spokefs-disks.service" = file("${path.module}/spokefs-disks.service")
    "/usr/local/libexec/spokefs-aws.sh"         = file("${path.module}/spokefs-aws.sh")
  }
}

output "script" {
  description = "The instance's user data."
  value       = <<-EOT
    #!/bin/bash
    set -euo pipefail
    umask 022
    write() { mkdir -p "$(dirname "$1")" && base64 -d <<<"$2" | gunzip >"$1"; }
    ${join("\n", [for name, text in local.files : "write ${name} ${base64gzip(text)}"])}
    systemctl daemon-reload
    systemctl enable --now spokefs-disks.service || true # a node works without its cache disks
    systemctl enable --now spokefs-aws.service
  EOT
}
