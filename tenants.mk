.PHONY: bench-tenants

bench-tenants: ## measure what a tenant keeps of its share of a spoke's cache and link beside a greedy one
	$(GO) test -count=1 -timeout 30m ./e2e/tenants -run '^$$' -bench Shares -benchtime 1x
