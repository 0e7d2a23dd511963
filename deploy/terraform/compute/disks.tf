# The instance storage that holds caches. Journals and the hub's state stay on EBS, because they must survive a stop.

data "aws_ec2_instance_type" "with_storage" {
  for_each = { for name, nodes in local.groups : name => nodes if nodes.instance_storage }

  region        = each.value.region
  instance_type = each.value.instance_type

  lifecycle {
    postcondition {
      condition     = try(contains(self.instance_disks[*].type, "ssd"), false)
      error_message = "${each.key} has instance_storage, but the type ${each.value.instance_type} has no SSDs. Choose one such as i4i.4xlarge."
    }
  }
}

locals {
  max_cache_gib = 4096 # its index takes about 1.2 GB of memory

  # The hub and each spoke. Most of a hub node's volume is for the state and the collector.
  groups = merge(local.spokes, {
    hub = merge(var.hub, { region = var.region, cache_gib = min(floor(var.hub.disk_gib / 4), local.max_cache_gib) })
  })

  caches_on_volumes = { for name, nodes in local.groups : name => { disks = 0, gib = nodes.cache_gib } }
  caches = merge(local.caches_on_volumes, { for name, type in data.aws_ec2_instance_type.with_storage : name => {
    disks = sum(type.instance_disks[*].count)
    gib = min(
      floor(0.9 * type.total_instance_storage * 1e9 / pow(2, 30)),
      max(local.max_cache_gib, local.groups[name].cache_gib),
    )
  } })
}
