output "hub_nodes" {
  description = "The instance ID and the DNS name of each hub node."
  value       = { for name, node in aws_instance.hub : name => { instance = node.id, host = aws_route53_record.hub[name].name } }
}

output "spoke_nodes" {
  description = "The instance ID, the region and the DNS name of each spoke node."
  value       = { for name, node in aws_instance.spoke : name => { instance = node.id, region = node.region, host = aws_route53_record.spoke[name].name } }
}

output "nfs_names" {
  description = "The name to mount for each spoke with nfs_balancer."
  value       = { for name, record in aws_route53_record.nfs : name => record.name }
}
