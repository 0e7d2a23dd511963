variable "deployment_id" {
  description = "Names and tags everything. Both phases need the same value."
  type        = string
  nullable    = false

  validation {
    condition     = can(regex("^[a-z][a-z0-9-]{1,28}[a-z0-9]$", var.deployment_id))
    error_message = "deployment_id must be 3 to 30 characters from a-z, 0-9 and -, start with a letter and not end with -."
  }
}

variable "region" {
  description = "The region of the bucket and the hub. Both phases need the same value."
  type        = string
  nullable    = false

  validation {
    condition     = can(regex("^[a-z]{2,4}(-[a-z]+)+-[0-9]+$", var.region))
    error_message = "region must be the name of an AWS region, such as us-east-1."
  }
}

variable "dns_vpcs" {
  description = "More VPCs that resolve the nodes' names, such as that of an EKS cluster with spokes: each VPC's ID and its region."
  type        = map(string)
  default     = {}
  nullable    = false

  validation {
    condition     = alltrue([for id in keys(var.dns_vpcs) : startswith(id, "vpc-")])
    error_message = "dns_vpcs must map the IDs of VPCs to their regions."
  }
}

variable "tags" {
  description = "More tags for every resource."
  type        = map(string)
  default     = {}
  nullable    = false

  validation {
    condition     = length(var.tags) <= 9
    error_message = "tags may have 9 entries, because an S3 object takes 10 and one is the deployment's."
  }
}

variable "package" {
  description = "The path of a spokefs-VERSION-linux-ARCH.tar.gz from 'make dist'. New instances install it."
  type        = string
  nullable    = false

  validation {
    condition     = endswith(var.package, "-linux-${var.architecture}.tar.gz") && fileexists(var.package)
    error_message = "package must be an existing file whose name ends in -linux-${var.architecture}.tar.gz."
  }
}

variable "architecture" {
  description = "The architecture of the package and of all instance types."
  type        = string
  default     = "amd64"
  nullable    = false

  validation {
    condition     = contains(["amd64", "arm64"], var.architecture)
    error_message = "architecture must be amd64 or arm64."
  }
}

variable "namespace" {
  description = "The namespace that a new hub creates, and that the spokes mount on /mnt/NAMESPACE."
  type        = string
  default     = "main"
  nullable    = false

  validation {
    condition     = can(regex("^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$", var.namespace))
    error_message = "namespace must be 3 to 63 characters from a-z, 0-9 and -, and not start or end with -."
  }
}

variable "hub" {
  description = "The hub's nodes. They are spread over the subnets, which should be in different availability zones."
  type = object({
    subnet_ids    = list(string)
    nodes         = optional(number, 3)
    instance_type = optional(string, "m7i.xlarge")
    disk_gib      = optional(number, 200)
    disk_mibps    = optional(number, 500)
    api_clients   = optional(set(string), []) # networks that may use the admin API
    other_spokes  = optional(set(string), []) # networks with spokes that are not made here, such as those of EKS

    instance_storage = optional(bool, false) # puts the cache on the NVMe disks of a type such as m6id.4xlarge
  })
  nullable = false

  validation {
    condition     = contains([1, 3, 5], var.hub.nodes)
    error_message = "hub.nodes must be 1, 3 or 5."
  }

  validation {
    condition     = length(var.hub.subnet_ids) > 0 && alltrue([for id in var.hub.subnet_ids : can(regex("^subnet-[0-9a-f]+$", id))])
    error_message = "hub.subnet_ids must list at least one ID such as subnet-0a1b2c3d."
  }

  validation {
    condition     = var.hub.disk_gib >= 40 && floor(var.hub.disk_gib) == var.hub.disk_gib
    error_message = "hub.disk_gib must be a whole number of at least 40."
  }

  validation {
    condition     = contains(range(125, 1001), var.hub.disk_mibps)
    error_message = "hub.disk_mibps must be a whole number from 125 to 1000."
  }

  validation {
    condition     = alltrue([for network in setunion(var.hub.api_clients, var.hub.other_spokes) : can(cidrnetmask(network))])
    error_message = "hub.api_clients and hub.other_spokes must be IPv4 networks such as 10.0.0.0/16."
  }
}

variable "spokes" {
  description = "The spokes, by name. A spoke in another region needs a route to the hub's subnets."
  type = map(object({
    subnet_id     = string
    region        = optional(string) # default: the hub's
    nodes         = optional(number, 1)
    instance_type = optional(string, "m7i.2xlarge")
    cache_gib     = optional(number, 500)
    disk_mibps    = optional(number, 500)
    nfs_clients   = optional(set(string), []) # networks that may reach the NFS server; without any, it is off
    nfs_balancer  = optional(bool, false)     # one name for all nodes, which then share their cache
    direct        = optional(bool, true)      # a new spoke in the hub's region reads and writes the bucket itself

    instance_storage = optional(bool, false) # puts the cache on the NVMe disks of a type such as i4i.4xlarge
  }))
  default  = {}
  nullable = false

  validation {
    condition     = alltrue([for name, _ in var.spokes : can(regex("^[a-z][a-z0-9-]{1,28}[a-z0-9]$", name)) && !startswith(name, "hub")])
    error_message = "The names in spokes must be 3 to 30 characters from a-z, 0-9 and -, start with a letter but not with hub, and not end with -."
  }

  validation {
    condition = alltrue([for s in var.spokes :
      can(regex("^subnet-[0-9a-f]+$", s.subnet_id)) && (s.region == null || can(regex("^[a-z]{2,4}(-[a-z]+)+-[0-9]+$", s.region)))
    ])
    error_message = "Each of spokes needs a subnet_id such as subnet-0a1b2c3d, and its region must be a name such as eu-west-1."
  }

  validation {
    condition     = alltrue([for s in var.spokes : contains(range(0, 101), s.nodes) && s.cache_gib >= 1 && floor(s.cache_gib) == s.cache_gib])
    error_message = "Each of spokes needs 0 to 100 nodes, and a cache_gib that is a whole number of at least 1."
  }

  validation {
    condition     = alltrue([for s in var.spokes : contains(range(125, 1001), s.disk_mibps)])
    error_message = "Each of spokes needs a disk_mibps that is a whole number from 125 to 1000."
  }

  validation {
    condition     = alltrue(flatten([for s in var.spokes : [for network in s.nfs_clients : can(cidrnetmask(network)) && !endswith(network, "/0")]]))
    error_message = "nfs_clients in spokes must be IPv4 networks such as 10.0.0.0/16, and not 0.0.0.0/0, because NFS has no authentication."
  }

  validation {
    condition     = alltrue([for s in var.spokes : length(s.nfs_clients) > 0 if s.nfs_balancer])
    error_message = "A spoke with nfs_balancer needs nfs_clients."
  }
}

variable "standby" {
  description = "The deployment of this account in another region that is this hub's standby. Both phases need its ID and region."
  type = object({
    deployment_id = string
    region        = string
    settings      = optional(map(string), {}) # more keys of [hub.standby], such as stop_after and country
  })
  default = null

  validation {
    condition = var.standby == null ? true : (var.standby.deployment_id != var.deployment_id &&
    can(regex("^[a-z][a-z0-9-]{1,28}[a-z0-9]$", var.standby.deployment_id)) && can(regex("^[a-z]{2,4}(-[a-z]+)+-[0-9]+$", var.standby.region)))
    error_message = "standby needs the ID of another deployment, and the name of its region."
  }
}

variable "is_standby" {
  description = "Makes hub-1 the standby of another deployment. Turn it off after the promotion."
  type        = bool
  default     = false
  nullable    = false
}
