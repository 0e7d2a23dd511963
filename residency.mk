.PHONY: bench-encryption

bench-encryption: ## measure what encrypting a spoke's cache and journal costs (needs FUSE, and 8 GiB of disk)
	$(GO) test -count=1 -timeout 30m ./e2e/residency -run '^$$' -bench Encryption -benchtime 7x
