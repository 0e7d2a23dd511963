mock_provider "aws" {
  mock_data "aws_caller_identity" {
    defaults = { account_id = "111122223333" }
  }

  mock_data "aws_ssm_parameter" {
    defaults = { insecure_value = "ami-0123" }
  }

  mock_data "aws_subnet" {
    defaults = { vpc_id = "vpc-0a", cidr_block = "10.0.1.0/24" }
  }

  mock_data "aws_vpc" {
    defaults = { main_route_table_id = "rtb-0a" }
  }

  mock_data "aws_route_tables" {
    defaults = { ids = [] }
  }

  mock_data "aws_vpc_endpoint" {
    defaults = { route_table_ids = ["rtb-0a"] }
  }

  mock_resource "aws_lb" {
    defaults = { arn = "arn:aws:elasticloadbalancing:eu-west-1:111122223333:loadbalancer/net/nfs/1" }
  }

  mock_resource "aws_lb_target_group" {
    defaults = { arn = "arn:aws:elasticloadbalancing:eu-west-1:111122223333:targetgroup/nfs/1" }
  }

  mock_resource "aws_instance" {
    defaults = { private_ip = "10.0.1.10" }
  }
}

variables {
  deployment_id = "trial"
  region        = "us-east-1"
  tags          = { team = "ml", "spokefs:deployment" = "overridden" }
  package       = "tests/empty-linux-amd64.tar.gz"
  hub           = { subnet_ids = ["subnet-0a", "subnet-0b"], api_clients = ["10.9.0.0/16"] }
}

run "one_region" {
  command = plan

  variables {
    hub    = { subnet_ids = ["subnet-0a"], nodes = 1 }
    spokes = { near = { subnet_id = "subnet-0a" }, idle = { subnet_id = "subnet-0a", nodes = 0 } }
  }

  assert {
    condition     = keys(aws_instance.hub) == ["hub-1"] && keys(aws_instance.spoke) == ["near-1"] && aws_instance.spoke["near-1"].region == "us-east-1"
    error_message = "The instances are not those that were asked for."
  }

  assert {
    condition     = length(aws_route53_zone.private.vpc) == 1 && length(aws_vpc_security_group_ingress_rule.hub_spokes) == 1
    error_message = "AWS refuses a VPC or a rule that is listed twice."
  }

  assert {
    condition     = length(aws_vpc_security_group_ingress_rule.hub_api) + length(aws_vpc_security_group_ingress_rule.spoke_nfs) == 0
    error_message = "A port is open that nobody asked for."
  }
}

run "an_endpoint_without_routes" {
  command = plan

  override_data {
    target = data.aws_vpc_endpoint.s3
    values = { route_table_ids = [] }
  }

  expect_failures = [check.s3_gateway_endpoint]
}

run "an_endpoint_on_another_route_table" {
  command = plan

  override_data {
    target = data.aws_route_tables.hub
    values = { ids = ["rtb-0b"] }
  }

  expect_failures = [check.s3_gateway_endpoint]
}

run "two_regions" {
  variables {
    dns_vpcs = { vpc-0e = "us-west-2" }
    spokes   = { far = { subnet_id = "subnet-0f", region = "eu-west-1", nodes = 2, nfs_clients = ["10.1.0.0/16"], nfs_balancer = true } }
  }

  override_data {
    target = data.aws_subnet.spoke
    values = { vpc_id = "vpc-0f", cidr_block = "10.1.1.0/24" }
  }

  assert {
    condition     = [for node in aws_instance.hub : node.subnet_id] == ["subnet-0a", "subnet-0b", "subnet-0a"]
    error_message = "The hub's nodes are not spread over the subnets."
  }

  assert {
    condition     = output.nfs_names["far"] == "nfs.far.trial.spokefs.internal" && keys(aws_lb_target_group_attachment.nfs) == ["far-1", "far-2"]
    error_message = "The spoke's nodes are not behind one name."
  }

  assert {
    condition     = aws_lb.nfs["far"].internal && aws_lb.nfs["far"].region == "eu-west-1"
    error_message = "The load balancer is public, or in the wrong region."
  }

  assert {
    condition = alltrue([for r in concat(values(aws_instance.spoke), values(aws_security_group.spoke),
    values(aws_vpc_security_group_ingress_rule.spoke_nfs), values(aws_vpc_security_group_egress_rule.spoke)) : r.region == "eu-west-1"])
    error_message = "A part of the spoke is in the wrong region."
  }

  assert {
    condition     = { for vpc in aws_route53_zone.private.vpc : vpc.vpc_id => vpc.vpc_region } == { vpc-0a = "us-east-1", vpc-0e = "us-west-2", vpc-0f = "eu-west-1" }
    error_message = "Not every VPC can resolve the nodes' names."
  }

  assert {
    condition     = keys(aws_vpc_security_group_ingress_rule.hub_spokes) == ["10.1.1.0/24"] && output.hub_nodes["hub-3"].host == "hub-3.trial.spokefs.internal"
    error_message = "The spoke cannot reach the hub."
  }

  assert {
    condition     = aws_s3_object.spokes.bucket == "spokefs-trial-111122223333" && aws_instance.spoke["far-2"].iam_instance_profile == "spokefs-trial-spoke"
    error_message = "The persistent phase gives other names."
  }

  assert {
    condition = alltrue([for node in concat(values(aws_instance.hub), values(aws_instance.spoke)) :
      length(node.user_data) < 16384 && node.root_block_device[0].encrypted && node.metadata_options[0].http_tokens == "required"
    ])
    error_message = "An instance has more user data than AWS takes, a disk that is not encrypted, or IMDSv1."
  }
}

run "other_subnets_do_not_move_the_hub" {
  command = plan

  variables {
    hub = { subnet_ids = ["subnet-0c"] }
  }

  assert {
    condition     = aws_instance.hub["hub-2"].subnet_id == "subnet-0b"
    error_message = "The hub's nodes would all be replaced."
  }
}

run "refuses_bad_values" {
  command = plan

  variables {
    namespace = "main'; reboot; '"
    package   = "tests/none-linux-amd64.tar.gz"
    hub       = { subnet_ids = ["subnet-0a"], nodes = 2 }
    spokes    = { "$(reboot)" = { subnet_id = "subnet-0a" } }
  }

  expect_failures = [var.namespace, var.package, var.hub, var.spokes]
}

run "refuses_nfs_for_everyone_and_a_package_of_another_architecture" {
  command = plan

  variables {
    architecture = "arm64"
    spokes       = { near = { subnet_id = "subnet-0a", nfs_clients = ["0.0.0.0/0"] } }
  }

  expect_failures = [var.package, var.spokes]
}

run "a_standby" {
  command = plan

  variables {
    standby = { deployment_id = "west", region = "us-west-2", settings = { stop_after = "30s" } }
  }

  assert {
    condition     = local.deployment.standby.bucket == "spokefs-west-111122223333" && local.deployment.standby.settings.address == "hub-1.west.spokefs.internal:7070"
    error_message = "The standby's bucket and address are not those that its own deployment makes."
  }
}

run "caches_on_instance_storage" {
  command = plan

  variables {
    hub = { subnet_ids = ["subnet-0a"], instance_type = "i4i.8xlarge", instance_storage = true }
    spokes = {
      plain = { subnet_id = "subnet-0a" }
      large = { subnet_id = "subnet-0a", instance_type = "i4i.8xlarge", instance_storage = true, cache_gib = 8000 }
    }
  }

  override_data {
    target = data.aws_ec2_instance_type.with_storage
    values = { total_instance_storage = 7500, instance_disks = [{ count = 2, size = 3750, type = "ssd" }] }
  }

  assert {
    condition     = local.caches == { hub = { disks = 2, gib = 4096 }, large = { disks = 2, gib = 6286 }, plain = { disks = 0, gib = 500 } }
    error_message = "The caches do not follow the disks."
  }
}

run "refuses_instance_storage_for_a_type_without_any" {
  command = plan

  variables {
    hub = { subnet_ids = ["subnet-0a"], instance_storage = true }
  }

  expect_failures = [data.aws_ec2_instance_type.with_storage]
}
