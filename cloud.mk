.PHONY: e2e-regions terraform

e2e-regions: ## train with PyTorch FSDP across three regions and their faults, beside copying the data first (as root; SCALE=0.1: a trial)
	tools=$$(e2e/tools.sh && e2e/regions/tools.sh) && eval "$$tools" && \
		SPOKEFS_REQUIRE_TOOLS=1 SPOKEFS_SCALE=$(SCALE) $(GO) test -count=1 -v -timeout 2h ./e2e/regions

terraform: ## validate and test deploy/terraform with mocks, and run its boot scripts against MinIO (as root)
	tools=$$(e2e/tools.sh && e2e/terraform/tools.sh) && eval "$$tools" && \
		SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -timeout 1h ./e2e/terraform
