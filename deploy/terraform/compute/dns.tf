resource "aws_route53_zone" "private" {
  name    = local.zone
  comment = "The nodes of ${local.name}"
  tags    = local.tags

  dynamic "vpc" {
    for_each = merge(var.dns_vpcs, { (local.hub_vpc) = var.region }, [for name, s in local.spokes : { (data.aws_subnet.spoke[name].vpc_id) = s.region }]...)

    content {
      vpc_id     = vpc.key
      vpc_region = vpc.value
    }
  }
}

resource "aws_route53_record" "hub" {
  for_each = aws_instance.hub

  zone_id = aws_route53_zone.private.zone_id
  name    = "${each.key}.${local.zone}"
  type    = "A"
  ttl     = 10
  records = [each.value.private_ip]
}

resource "aws_route53_record" "spoke" {
  for_each = aws_instance.spoke

  zone_id = aws_route53_zone.private.zone_id
  name    = "${each.key}.${local.zone}"
  type    = "A"
  ttl     = 10
  records = [each.value.private_ip]
}
