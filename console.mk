.PHONY: console lint-console console-screenshots

console: ## build the web console into internal/console/dist, which is committed (needs Node.js)
	e2e/console/tools.sh npm && npm --prefix internal/console/web run --silent build

lint: lint-console

lint-console: ## run tsc and eslint on the web console
	e2e/console/tools.sh npm && npm --prefix internal/console/web run --silent lint

console-screenshots: ## take the screenshots of the console that the README shows (as root)
	SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 ./e2e/console -run TestScreenshots -screenshots '$(CURDIR)/docs/images'
