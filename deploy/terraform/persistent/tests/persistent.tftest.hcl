# These runs only plan, because a test could not destroy the bucket and the key afterwards.

mock_provider "aws" {
  mock_data "aws_caller_identity" {
    defaults = { account_id = "111122223333" }
  }

  mock_data "aws_partition" {
    defaults = { partition = "aws" }
  }
}

variables {
  deployment_id = "trial"
  region        = "us-east-1"
  tags          = { team = "ml", "spokefs:deployment" = "overridden" }
}

run "keeps_and_protects_the_data" {
  command = plan

  variables {
    import_buckets = ["datasets"]
    import_keys    = ["arn:aws:kms:eu-west-1:111122223333:key/1234abcd"]
  }

  assert {
    condition     = aws_s3_bucket.hub.bucket == "spokefs-trial-111122223333" && aws_iam_instance_profile.node["hub"].name == "spokefs-trial-hub" && aws_iam_instance_profile.node["spoke"].name == "spokefs-trial-spoke"
    error_message = "The compute phase looks for other names."
  }

  assert {
    condition     = aws_s3_bucket.hub.force_destroy != true && aws_s3_bucket_versioning.hub.versioning_configuration[0].status == "Enabled"
    error_message = "The bucket does not keep its objects."
  }

  assert {
    condition     = alltrue([for rule in aws_s3_bucket_lifecycle_configuration.hub.rule : length(rule.transition) == 0 && alltrue([for e in rule.expiration : coalesce(e.days, 0) == 0])])
    error_message = "A lifecycle rule touches current objects."
  }

  assert {
    condition     = one(aws_s3_bucket_server_side_encryption_configuration.hub.rule).apply_server_side_encryption_by_default[0].sse_algorithm == "aws:kms"
    error_message = "The bucket is not encrypted with the key."
  }

  assert {
    condition     = jsondecode(aws_iam_role_policy.import[0].policy).Statement[0].Resource == ["arn:aws:s3:::datasets", "arn:aws:s3:::datasets/*"]
    error_message = "The hub cannot read the buckets to import."
  }

  assert {
    condition = jsondecode(aws_iam_role_policy.import_keys[0].policy).Statement == [{
      Effect    = "Allow"
      Action    = ["kms:Decrypt"]
      Resource  = "arn:aws:kms:eu-west-1:111122223333:key/1234abcd"
      Condition = { StringEquals = { "kms:ViaService" = "s3.eu-west-1.amazonaws.com" } }
    }]
    error_message = "The hub cannot decrypt the objects to import."
  }

  assert {
    condition     = jsondecode(aws_iam_role_policy.bucket["hub"].policy).Statement[0].Resource == ["arn:aws:s3:::spokefs-trial-111122223333"]
    error_message = "The hub's policy names another bucket."
  }
}

run "refuses_bad_values" {
  command = plan

  variables {
    deployment_id    = "a/*"
    region           = "Virginia"
    import_buckets   = ["*"]
    old_version_days = 0
  }

  expect_failures = [var.deployment_id, var.region, var.import_buckets, var.old_version_days]
}

run "refuses_an_alias_of_a_key" {
  command = plan

  variables {
    import_keys = ["arn:aws:kms:eu-west-1:111122223333:alias/datasets"]
  }

  expect_failures = [var.import_keys]
}

run "a_standby" {
  command = plan

  variables {
    standby = { deployment_id = "west", region = "us-west-2" }
  }

  assert {
    condition     = jsondecode(aws_iam_role_policy.standby[0].policy).Statement[1].Resource == ["arn:aws:s3:::spokefs-west-111122223333/hub/*"]
    error_message = "The hub may not write to its standby's bucket, or to more of it than the copy."
  }
}

run "exports" {
  command = plan

  variables {
    export_buckets = ["copies"]
    export_keys    = ["arn:aws:kms:eu-west-1:111122223333:key/1234abcd"]
  }

  assert {
    condition     = contains(jsondecode(aws_iam_role_policy.export[0].policy).Statement[0].Action, "s3:PutObject")
    error_message = "The hub cannot write to the target."
  }

  assert {
    condition     = jsondecode(aws_iam_role_policy.export[0].policy).Statement[0].Resource == ["arn:aws:s3:::copies", "arn:aws:s3:::copies/*"]
    error_message = "The policy names other buckets than the target."
  }

  assert {
    condition     = contains(jsondecode(aws_iam_role_policy.export_keys[0].policy).Statement[0].Action, "kms:GenerateDataKey")
    error_message = "The hub cannot encrypt what it exports."
  }
}
