data "aws_subnet" "hub" {
  count = length(var.hub.subnet_ids)

  id = var.hub.subnet_ids[count.index]
}

data "aws_vpc" "hub" {
  id = local.hub_vpc
}

data "aws_route_tables" "hub" {
  count = length(var.hub.subnet_ids)

  filter {
    name   = "association.subnet-id"
    values = [var.hub.subnet_ids[count.index]]
  }
}

locals {
  hub_vpc = data.aws_subnet.hub[0].vpc_id

  # A subnet without a route table of its own uses the main one.
  hub_route_tables = [for found in data.aws_route_tables.hub : coalesce(one(found.ids), data.aws_vpc.hub.main_route_table_id)]
}

# The network is not this module's, so a missing endpoint gives a warning.
check "s3_gateway_endpoint" {
  data "aws_vpc_endpoint" "s3" {
    vpc_id       = local.hub_vpc
    service_name = "com.amazonaws.${var.region}.s3"

    filter {
      name   = "vpc-endpoint-type"
      values = ["Gateway"]
    }
  }

  assert {
    condition     = length(setsubtract(local.hub_route_tables, data.aws_vpc_endpoint.s3.route_table_ids)) == 0
    error_message = "Add the S3 gateway endpoint to the route tables of the hub's subnets. Through NAT, each TB costs about $45."
  }
}

resource "aws_security_group" "hub" {
  name_prefix = "${local.name}-hub-"
  description = "spokefs hub nodes"
  vpc_id      = local.hub_vpc
  tags        = local.tags

  lifecycle {
    precondition {
      condition     = alltrue([for subnet in data.aws_subnet.hub : subnet.vpc_id == local.hub_vpc])
      error_message = "hub.subnet_ids must all be in one VPC."
    }
  }
}

resource "aws_vpc_security_group_ingress_rule" "hub_nodes" {
  description                  = "The other hub nodes"
  security_group_id            = aws_security_group.hub.id
  referenced_security_group_id = aws_security_group.hub.id
  ip_protocol                  = "tcp"
  from_port                    = 7070
  to_port                      = 7071
  tags                         = local.tags
}

# By network, because a rule cannot name a security group of another region.
resource "aws_vpc_security_group_ingress_rule" "hub_spokes" {
  for_each = setunion(var.hub.other_spokes, [for subnet in data.aws_subnet.spoke : subnet.cidr_block])

  description       = "Spokes"
  security_group_id = aws_security_group.hub.id
  cidr_ipv4         = each.key
  ip_protocol       = "tcp"
  from_port         = 7070
  to_port           = 7070
  tags              = local.tags
}

resource "aws_vpc_security_group_ingress_rule" "hub_api" {
  for_each = var.hub.api_clients

  description       = "Admin API"
  security_group_id = aws_security_group.hub.id
  cidr_ipv4         = each.key
  ip_protocol       = "tcp"
  from_port         = 7443
  to_port           = 7443
  tags              = local.tags
}

resource "aws_vpc_security_group_egress_rule" "hub" {
  security_group_id = aws_security_group.hub.id
  cidr_ipv4         = "0.0.0.0/0"
  ip_protocol       = "-1"
  tags              = local.tags
}

module "hub_user_data" {
  source   = "./user-data"
  for_each = toset(local.hub_names)

  deployment = local.deployment
  node = {
    role      = "hub"
    name      = each.key
    cache_gib = local.caches["hub"].gib
    disks     = local.caches["hub"].disks
  }
}

resource "aws_instance" "hub" {
  for_each = toset(local.hub_names)

  ami                    = data.aws_ssm_parameter.image[var.region].insecure_value
  instance_type          = var.hub.instance_type
  subnet_id              = element(var.hub.subnet_ids, index(local.hub_names, each.key))
  vpc_security_group_ids = [aws_security_group.hub.id]
  iam_instance_profile   = data.aws_iam_instance_profile.node["hub"].name
  user_data              = module.hub_user_data[each.key].script
  tags                   = merge(local.tags, { Name = "${local.name}-${each.key}" })
  volume_tags            = local.tags

  root_block_device {
    volume_type = "gp3"
    volume_size = var.hub.disk_gib
    throughput  = var.hub.disk_mibps
    iops        = max(3000, 4 * var.hub.disk_mibps)
    encrypted   = true
  }

  metadata_options {
    http_tokens = "required"
  }

  # A new image, package or list of subnets must never replace all nodes at once.
  lifecycle {
    ignore_changes = [ami, user_data, subnet_id]
  }

  # A node needs these until it has shut down, when it makes a last backup.
  depends_on = [
    aws_s3_object.package,
    aws_s3_object.spokes,
    aws_vpc_security_group_egress_rule.hub,
    aws_vpc_security_group_ingress_rule.hub_nodes,
  ]
}
