# What the persistent phase has made, and what all instances share.

data "aws_caller_identity" "current" {}

data "aws_s3_bucket" "hub" {
  bucket = "${local.name}-${data.aws_caller_identity.current.account_id}"
}

data "aws_iam_instance_profile" "node" {
  for_each = toset(["hub", "spoke"])

  name = "${local.name}-${each.key}"
}

data "aws_ssm_parameter" "image" {
  for_each = toset(concat([var.region], [for s in local.spokes : s.region]))

  region = each.key
  name   = "/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-${var.architecture == "amd64" ? "x86_64" : "arm64"}"
}

locals {
  name = "spokefs-${var.deployment_id}"
  tags = merge(var.tags, { "spokefs:deployment" = var.deployment_id })
  zone = "${var.deployment_id}.spokefs.internal"

  hub_names = [for i in range(var.hub.nodes) : "hub-${i + 1}"]
  spokes    = { for name, s in var.spokes : name => merge(s, { region = coalesce(s.region, var.region) }) }
  spoke_nodes = merge([for name, s in local.spokes :
    { for i in range(s.nodes) : "${name}-${i + 1}" => merge(s, { spoke = name }) }
  ]...)

  deployment = {
    bucket         = data.aws_s3_bucket.hub.bucket
    region         = var.region
    zone           = local.zone
    hub_names      = local.hub_names
    namespace      = var.namespace
    generation     = terraform_data.generation.id
    package_sha256 = filesha256(var.package)
    is_standby     = var.is_standby
    standby = var.standby == null ? null : {
      bucket   = "spokefs-${var.standby.deployment_id}-${data.aws_caller_identity.current.account_id}"
      region   = var.standby.region
      settings = merge({ address = "hub-1.${var.standby.deployment_id}.spokefs.internal:7070" }, var.standby.settings)
    }
  }
}

# Its ID changes only when this phase is destroyed and applied again. That tells a hub that must be restored from one
# whose other nodes are merely down.
resource "terraform_data" "generation" {}

resource "aws_s3_object" "package" {
  bucket      = data.aws_s3_bucket.hub.bucket
  key         = "compute/spokefs.tar.gz"
  source      = var.package
  source_hash = local.deployment.package_sha256
  tags        = local.tags
}

# The hub's nodes read this, so that adding a spoke does not change them.
resource "aws_s3_object" "spokes" {
  bucket  = data.aws_s3_bucket.hub.bucket
  key     = "compute/spokes"
  content = "${join("\n", keys(var.spokes))}\n"
  tags    = local.tags

  depends_on = [aws_s3_object.near_spokes]
}

# These are in the bucket's region, and get direct reads and writes when they are first admitted.
resource "aws_s3_object" "near_spokes" {
  bucket  = data.aws_s3_bucket.hub.bucket
  key     = "compute/near-spokes"
  content = "${join("\n", [for name, s in local.spokes : name if s.direct && s.region == var.region])}\n"
  tags    = local.tags
}
