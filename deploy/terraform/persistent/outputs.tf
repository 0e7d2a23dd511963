output "bucket" {
  description = "The bucket. The hub's content and backups are below hub/."
  value       = aws_s3_bucket.hub.bucket
}

output "kms_key_arn" {
  description = "The key that encrypts the bucket."
  value       = aws_kms_key.bucket.arn
}

output "role_arns" {
  description = "The roles of the hub's and the spokes' instances."
  value       = { for role, resource in aws_iam_role.node : role => resource.arn }
}
