# The bucket and its key outlive the instances. The compute phase finds them by their names.

data "aws_caller_identity" "current" {}

data "aws_partition" "current" {}

locals {
  name       = "spokefs-${var.deployment_id}"
  bucket     = "${local.name}-${data.aws_caller_identity.current.account_id}"
  arn        = "arn:${data.aws_partition.current.partition}"
  bucket_arn = "${local.arn}:s3:::${local.bucket}"
  tags       = merge(var.tags, { "spokefs:deployment" = var.deployment_id })
}

resource "aws_kms_key" "bucket" {
  description             = "Encrypts the bucket of ${local.name}"
  enable_key_rotation     = true
  deletion_window_in_days = 30
  tags                    = local.tags

  lifecycle {
    prevent_destroy = true
  }
}

resource "aws_kms_alias" "bucket" {
  name          = "alias/${local.name}"
  target_key_id = aws_kms_key.bucket.key_id
}

resource "aws_s3_bucket" "hub" {
  bucket = local.bucket
  tags   = local.tags

  lifecycle {
    prevent_destroy = true
  }
}

resource "aws_s3_bucket_versioning" "hub" {
  bucket = aws_s3_bucket.hub.id

  versioning_configuration {
    status = "Enabled"
  }
}

resource "aws_s3_bucket_server_side_encryption_configuration" "hub" {
  bucket = aws_s3_bucket.hub.id

  rule {
    bucket_key_enabled = true

    apply_server_side_encryption_by_default {
      sse_algorithm     = "aws:kms"
      kms_master_key_id = aws_kms_key.bucket.arn
    }
  }
}

resource "aws_s3_bucket_public_access_block" "hub" {
  bucket                  = aws_s3_bucket.hub.id
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

resource "aws_s3_bucket_policy" "tls_only" {
  bucket = aws_s3_bucket_public_access_block.hub.bucket
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Deny"
      Principal = "*"
      Action    = "s3:*"
      Resource  = [local.bucket_arn, "${local.bucket_arn}/*"]
      Condition = { Bool = { "aws:SecureTransport" = "false" } }
      }, {
      # Whoever else may read the bucket must get neither a join token nor the recovery key.
      Effect    = "Deny"
      Principal = "*"
      Action    = "s3:GetObject*"
      Resource  = ["${local.bucket_arn}/join/*"]
      Condition = { ArnNotEquals = { "aws:PrincipalArn" = [for role in aws_iam_role.node : role.arn] } }
    }]
  })
}

# No rule may expire or archive a current object.
resource "aws_s3_bucket_lifecycle_configuration" "hub" {
  bucket = aws_s3_bucket_versioning.hub.bucket

  rule {
    id     = "old-versions"
    status = "Enabled"

    filter {}

    noncurrent_version_expiration {
      noncurrent_days = var.old_version_days
    }

    expiration {
      expired_object_delete_marker = true
    }

    abort_incomplete_multipart_upload {
      days_after_initiation = 1
    }
  }
}
