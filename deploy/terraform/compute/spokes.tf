data "aws_subnet" "spoke" {
  for_each = local.spokes

  region = each.value.region
  id     = each.value.subnet_id
}

resource "aws_security_group" "spoke" {
  for_each = local.spokes

  region      = each.value.region
  name_prefix = "${local.name}-${each.key}-"
  description = "spokefs spoke nodes"
  vpc_id      = data.aws_subnet.spoke[each.key].vpc_id
  tags        = local.tags
}

locals {
  nfs_ports = [{ protocol = "tcp", port = 2049 }, { protocol = "tcp", port = 111 }, { protocol = "udp", port = 111 }]
  nfs_rules = flatten([for name, s in local.spokes : [
    for network in s.nfs_clients : [for p in local.nfs_ports : merge(p, { spoke = name, network = network })]
  ]])
}

resource "aws_vpc_security_group_ingress_rule" "spoke_nfs" {
  for_each = { for r in local.nfs_rules : "${r.spoke} ${r.network} ${r.protocol}/${r.port}" => r }

  region            = local.spokes[each.value.spoke].region
  description       = "NFS"
  security_group_id = aws_security_group.spoke[each.value.spoke].id
  cidr_ipv4         = each.value.network
  ip_protocol       = each.value.protocol
  from_port         = each.value.port
  to_port           = each.value.port
  tags              = local.tags
}

resource "aws_vpc_security_group_egress_rule" "spoke" {
  for_each = local.spokes

  region            = each.value.region
  security_group_id = aws_security_group.spoke[each.key].id
  cidr_ipv4         = "0.0.0.0/0"
  ip_protocol       = "-1"
  tags              = local.tags
}

module "spoke_user_data" {
  source   = "./user-data"
  for_each = local.spokes

  deployment = local.deployment
  node = {
    role      = "spoke"
    name      = each.key
    cache_gib = local.caches[each.key].gib
    disks     = local.caches[each.key].disks
    nfs       = length(each.value.nfs_clients) > 0
    balanced  = each.value.nfs_balancer
  }
}

resource "aws_instance" "spoke" {
  for_each = local.spoke_nodes

  region                 = each.value.region
  ami                    = data.aws_ssm_parameter.image[each.value.region].insecure_value
  instance_type          = each.value.instance_type
  subnet_id              = each.value.subnet_id
  vpc_security_group_ids = [aws_security_group.spoke[each.value.spoke].id]
  iam_instance_profile   = data.aws_iam_instance_profile.node["spoke"].name
  user_data              = module.spoke_user_data[each.value.spoke].script
  tags                   = merge(local.tags, { Name = "${local.name}-${each.key}" })
  volume_tags            = local.tags

  root_block_device {
    volume_type = "gp3"
    volume_size = each.value.cache_gib + 30 # the system and the journal
    throughput  = each.value.disk_mibps
    iops        = max(3000, 4 * each.value.disk_mibps)
    encrypted   = true
  }

  metadata_options {
    http_tokens = "required"
  }

  # Replacing a node interrupts its clients, so it happens only on request.
  lifecycle {
    ignore_changes = [ami, user_data]
  }

  # A node is destroyed before these, so that it can publish its last writes and hand over its cache.
  depends_on = [
    aws_route53_record.hub,
    aws_vpc_security_group_egress_rule.spoke,
    aws_vpc_security_group_ingress_rule.hub_spokes,
    aws_vpc_security_group_ingress_rule.spoke_peers,
  ]
}
