# One NFS name for each spoke with nfs_balancer: an internal Network Load Balancer in front of its nodes.

locals {
  balanced       = { for name, s in local.spokes : name => s if s.nfs_balancer }
  balanced_nodes = { for name, node in local.spoke_nodes : name => node if node.nfs_balancer }
}

# It has no security group. It keeps the clients' addresses, so the rules of the nodes apply.
resource "aws_lb" "nfs" {
  for_each = local.balanced

  region             = each.value.region
  name_prefix        = "nfs-"
  internal           = true
  load_balancer_type = "network"
  subnets            = [each.value.subnet_id]
  tags               = merge(local.tags, { Name = "${local.name}-${each.key}" })
}

resource "aws_lb_target_group" "nfs" {
  for_each = local.balanced

  region             = each.value.region
  name_prefix        = "nfs-"
  vpc_id             = data.aws_subnet.spoke[each.key].vpc_id
  protocol           = "TCP"
  port               = 2049
  preserve_client_ip = true
  tags               = local.tags

  # An NFS client never closes its connection by itself.
  connection_termination = true
  deregistration_delay   = 5

  # The locks of NFS 3 stay with their node, and other calls are spared the detour between nodes.
  stickiness {
    type = "source_ip"
  }

  health_check {
    protocol            = "HTTP"
    port                = 9470
    path                = "/readyz"
    interval            = 5
    timeout             = 3
    healthy_threshold   = 2
    unhealthy_threshold = 2
  }
}

resource "aws_lb_target_group_attachment" "nfs" {
  for_each = local.balanced_nodes

  region           = each.value.region
  target_group_arn = aws_lb_target_group.nfs[each.value.spoke].arn
  target_id        = aws_instance.spoke[each.key].id
}

resource "aws_lb_listener" "nfs" {
  for_each = local.balanced

  region            = each.value.region
  load_balancer_arn = aws_lb.nfs[each.key].arn
  protocol          = "TCP"
  port              = 2049
  tags              = local.tags

  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.nfs[each.key].arn
  }
}

resource "aws_route53_record" "nfs" {
  for_each = local.balanced

  zone_id = aws_route53_zone.private.zone_id
  name    = "nfs.${each.key}.${local.zone}"
  type    = "A"

  alias {
    name                   = aws_lb.nfs[each.key].dns_name
    zone_id                = aws_lb.nfs[each.key].zone_id
    evaluate_target_health = false
  }
}

resource "aws_vpc_security_group_ingress_rule" "spoke_health" {
  for_each = local.balanced

  region            = each.value.region
  description       = "Health checks of the load balancer"
  security_group_id = aws_security_group.spoke[each.key].id
  cidr_ipv4         = data.aws_subnet.spoke[each.key].cidr_block
  ip_protocol       = "tcp"
  from_port         = 9470
  to_port           = 9470
  tags              = local.tags
}

resource "aws_vpc_security_group_ingress_rule" "spoke_peers" {
  for_each = local.balanced

  region                       = each.value.region
  description                  = "The other nodes of the spoke"
  security_group_id            = aws_security_group.spoke[each.key].id
  referenced_security_group_id = aws_security_group.spoke[each.key].id
  ip_protocol                  = "tcp"
  from_port                    = 7072
  to_port                      = 7072
  tags                         = local.tags
}
