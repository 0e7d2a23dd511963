IMAGE ?= spokefs:dev

.PHONY: image e2e-kube

image: build ## build the container image into dist/spokefs-image.tar, without Docker (IMAGE=spokefs:dev)
	mkdir -p dist
	GOOS= GOARCH= $(GO) -C deploy/image run . -tag '$(IMAGE)' -o '$(CURDIR)/dist/spokefs-image.tar' '$(CURDIR)/bin/spokefs'

e2e-kube: export GOFLAGS += -tags=invariants
e2e-kube: ## install the chart on a real one-node Kubernetes, and break things under a running reader (as root, with cgroup v1)
	tools=$$(e2e/tools.sh && e2e/kube/tools.sh) && eval "$$tools" && SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -timeout 1h ./e2e/kube $(KUBE)
