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

variable "tags" {
  description = "More tags for every resource."
  type        = map(string)
  default     = {}
  nullable    = false
}

variable "import_buckets" {
  description = "Buckets that the hub may read, for 'spokefs import'."
  type        = set(string)
  default     = []
  nullable    = false

  validation {
    condition     = alltrue([for name in var.import_buckets : can(regex("^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$", name))])
    error_message = "import_buckets must be names of buckets, without s3://, a prefix or a wildcard."
  }
}

variable "import_keys" {
  description = "ARNs of the customer managed KMS keys that encrypt objects in import_buckets."
  type        = set(string)
  default     = []
  nullable    = false

  validation {
    condition     = alltrue([for key in var.import_keys : can(regex("^arn:[a-z-]+:kms:[a-z0-9-]+:[0-9]{12}:key/[a-z0-9-]+$", key))])
    error_message = "import_keys must be ARNs of keys, and not aliases, bare IDs or wildcards."
  }
}

variable "export_buckets" {
  description = "Buckets that the hub may read, write and delete from, for 'spokefs export'."
  type        = set(string)
  default     = []
  nullable    = false

  validation {
    condition     = alltrue([for name in var.export_buckets : can(regex("^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$", name))])
    error_message = "export_buckets must be names of buckets, without s3://, a prefix or a wildcard."
  }
}

variable "export_keys" {
  description = "ARNs of the customer managed KMS keys that encrypt objects in export_buckets."
  type        = set(string)
  default     = []
  nullable    = false

  validation {
    condition     = alltrue([for key in var.export_keys : can(regex("^arn:[a-z-]+:kms:[a-z0-9-]+:[0-9]{12}:key/[a-z0-9-]+$", key))])
    error_message = "export_keys must be ARNs of keys, and not aliases, bare IDs or wildcards."
  }
}

variable "old_version_days" {
  description = "How long the bucket keeps deleted objects. Each removed file is paid for so many days longer."
  type        = number
  default     = 2
  nullable    = false

  validation {
    condition     = var.old_version_days >= 1 && floor(var.old_version_days) == var.old_version_days
    error_message = "old_version_days must be a whole number of at least 1."
  }
}

variable "standby" {
  description = "The deployment of this account in another region that is this hub's standby. Both phases need its ID and region."
  type = object({
    deployment_id = string
    region        = string
  })
  default = null

  validation {
    condition = var.standby == null ? true : (var.standby.deployment_id != var.deployment_id &&
    can(regex("^[a-z][a-z0-9-]{1,28}[a-z0-9]$", var.standby.deployment_id)) && can(regex("^[a-z]{2,4}(-[a-z]+)+-[0-9]+$", var.standby.region)))
    error_message = "standby needs the ID of another deployment, and the name of its region."
  }
}
