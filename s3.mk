.PHONY: s3-clients
s3-clients: ## test S3 with boto3, rclone and s5cmd, and also with pyarrow, s3fs and dask (needs micromamba)
	SPOKEFS_REQUIRE_TOOLS=1 SPOKEFS_S3_DATA=1 $(GO) test -count=1 -v -timeout 30m ./e2e/s3clients
