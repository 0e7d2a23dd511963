# make up      build and run a hub and a spoke
# make test    run the quick tests, which need only Go
# make help    the rest
.DEFAULT_GOAL := build
SHELL := /bin/bash
GO ?= go
SCALE ?= 1
# REQUIRE=1 makes a test fail where it would skip for want of a tool; CI sets it.
REQUIRE ?=
ifneq ($(REQUIRE),)
export SPOKEFS_REQUIRE_TOOLS = 1
endif
export CGO_ENABLED ?= 0
# With the same flags everywhere, each library is compiled once, and clones share the compiler's cache.
export GOFLAGS := $(GOFLAGS) -trimpath
# Tests also run the costly assertions (internal/invariant). bin/spokefs is built without them.
# Without pebblegozstd, the race detector's build would compile a zstd in C that bin/spokefs does not have.
test test-long e2e e2e-kube main-paths faults chaos race race-core test-build sim mutants soak sick site: export GOFLAGS += -tags=invariants,pebblegozstd
build: export GOFLAGS := $(GOFLAGS)

.PHONY: build up demo test test-all e2e lint tools test-long main-paths faults race race-core test-build lint-console
.PHONY: docs generate console console-screenshots dist dist-all image release clean help help-all

##@ Run

up: build ## build and run a hub and a spoke in one process (UP="--wan 40ms,200mbit")
	./bin/spokefs up $(UP)

demo: build ## load a tree at a hub, read it at a spoke, check every byte (DEMO="DIR --json")
	./bin/spokefs demo $(DEMO)

build: ## build bin/spokefs
	$(GO) build -trimpath -o bin/spokefs ./cmd/spokefs

##@ Test

# Every test runs in make test-all, unless it says why it cannot. Those that do see which target runs them.
export SPOKEFS_TARGET = $@
export AWS_EC2_METADATA_DISABLED ?= true
WITH_TOOLS = tools=$$(e2e/tools.sh) && eval "$$tools" &&
# Most tests wait much of the time, so more run at once than there are cores.
AT_ONCE ?= $(shell echo $$(($$(nproc) + 3)))
RUN_TESTS = $(GO) run ./e2e/internal/testrun -at-once $(AT_ONCE)
# These stop nodes and wait for leases to end, so they run while the machine has little else to do.
FAULTS = ./e2e/cluster ./e2e/protocols/conform ./e2e/protocols/nfssite ./e2e/operating/upgrade
# These take longest, so they start first.
SLOW = ./e2e/operating/console ./e2e/protocols/matrix ./fabric/hub/hubnode ./e2e/deploy/packages ./e2e/bench ./e2e/protocols/nfslock ./e2e/training/train ./e2e/sim ./fabric/spoke
test test-long main-paths faults e2e: export SPOKEFS_BUILT = $(CURDIR)/bin/spokefs

test: build ## run the quick tests, which need only Go
	$(RUN_TESTS) $(SLOW) ./...

test-all: tools ## install more tools, and run all tests (as root, for mounts and apt)
	$(MAKE) -j1 --keep-going test faults test-long race

# docs/internals/testing.md says which path each test takes. The slowest start first.
MAIN_PATHS = \
	./e2e/training/train:TestRealLoaders \
	./e2e/protocols/conform:TestFUSEPrograms \
	./e2e/cluster:TestTwoSpokesKernel \
	./e2e/story:TestShortStory \
	./e2e/protocols/s3clients:TestClients \
	./e2e/cluster:TestHubLeaderIsKilled \
	./e2e/deploy/csi:TestSanity

main-paths: build ## run one long test of each main path, with real mounts and clients (as root)
	tools=$$(e2e/tools.sh main-paths) && eval "$$tools" && GO=$(GO) e2e/apart.sh $(AT_ONCE) $(MAIN_PATHS)

e2e: build tools ## run the end-to-end tests of one directory of e2e, or of all (AREA=protocols/smb)
	$(WITH_TOOLS) $(GO) test -vet=off -count=1 -timeout 1h -run . ./e2e/$(if $(AREA),$(AREA)/)...

lint: lint-console ## run gofmt, vet, staticcheck, ruff, mypy, eslint, tsc and actionlint
	@out=$$(gofmt -l $$(git ls-files '*.go' | grep -v '\.pb\.go$$')); [ -z "$$out" ] || { echo "not gofmt-ed: $$out"; exit 1; }
	$(GO) vet ./...
	$(GO) -C deploy/image vet .
	tools=$$(e2e/tools.sh lint) && eval "$$tools" && "$$SPOKEFS_ACTIONLINT" && \
		$$SPOKEFS_STATICCHECK ./... && (cd deploy/image && $$SPOKEFS_STATICCHECK .) && \
		cd deploy/python && ruff check --no-cache --config pyproject.toml $$(git ls-files ":/*.py") && mypy --cache-dir=/dev/null && \
		cd ../examples/fsdp && mypy --cache-dir=/dev/null

tools: ### only install what the long tests need
	@echo "The long tests need MinIO, two cloud emulators, the earlier releases and some clients, which go into ~/.cache/spokefs-tools."
	@echo "As root, this also installs Samba, PyTorch, Chromium, user-mode Linux and NFS tools with apt."
	e2e/tools.sh >/dev/null

faults: build ### run only the tests of nodes under faults, and of FUSE, NFS and S3 with real clients
	$(WITH_TOOLS) GO=$(GO) e2e/apart.sh $(AT_ONCE) $(FAULTS)

test-long: build ### run only the other long tests
	$(WITH_TOOLS) $(RUN_TESTS) -long $$($(GO) list $(SLOW) ./... | grep -vxF "$$($(GO) list $(FAULTS))")

# These and their tests start no goroutine, so the race detector would only make them slow.
SEQUENTIAL = /(fabric/(namespace|rights)|storage/manifest|prefetch/(replay|internal/planner)|internal/randperm)$$
concurrent = $$($(GO) list $(1) | grep -vE '$(SEQUENTIAL)')
RACE = $(call concurrent,./fabric/spoke ./cmd/... ./fabric/... ./cache/... ./storage/... ./prefetch/... ./internal/... ./protocols/...)
RACE_CORE = $(call concurrent,./fabric/spoke ./fabric/hub/hubnode ./cache/... ./fabric/... ./storage/pack ./prefetch/engine)

# Their tests run many nodes in one process, with real timeouts. Beside other packages they get too little CPU time to meet those.
RACE_ALONE = ./cmd/spokefs/node ./fabric/hub/hubnode
# The race detector keeps the cores busy, so more packages at once would only make each of them miss its timeouts.
RUN_RACE = CGO_ENABLED=1 $(GO) test -vet=off -count=1 -race -short -p $$(($$(nproc) + 1)) -parallel $(AT_ONCE) -timeout 30m

race: ### run the tests outside e2e under the race detector, at their smallest size
	$(WITH_TOOLS) $(RUN_RACE) -run . $$(echo "$(RACE)" | grep -vxF "$$($(GO) list $(RACE_ALONE))")
	$(WITH_TOOLS) $(RUN_RACE) -p 1 -run . $(RACE_ALONE)

race-core: ### run only the quick tests of the core packages under the race detector (needs gcc)
	$(RUN_RACE) $(RACE_CORE)

test-build: ### only compile the tests, those of the core also for the race detector
	$(GO) list -test -deps -export ./... >/dev/null
	CGO_ENABLED=1 $(GO) list -race -test -deps -export $(RACE_CORE) >/dev/null

lint-console: ### run tsc and eslint on the web console
	e2e/operating/console/tools.sh npm && npm --prefix cmd/spokefs/control/console/web run --silent lint

##@ Generate

docs: generate ## write the generated code, the reference pages, and the version of the chart and the Python package
	$(GO) test -count=1 ./cmd/spokefs -run 'Test(CLI|Config)Reference|TestPackagesHaveTheSourceVersion' -update
	$(GO) test -count=1 ./cmd/spokefs/monitor/metrics -run TestReference -update

console: ## build the web console into cmd/spokefs/control/console/dist, which is committed (needs Node.js)
	e2e/operating/console/tools.sh npm && npm --prefix cmd/spokefs/control/console/web run --silent build

generate: ### write the admin routes, both Go clients, the OpenAPI document and the console's types from cmd/spokefs/control/ops
	$(GO) run ./cmd/spokefs/control/ops/generate
	$(GO) test -count=1 ./cmd/spokefs/control/ops -run Reference -update

console-screenshots: ### take the screenshots of the console that the README shows (as root)
	SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 ./e2e/operating/console -run TestScreenshots -screenshots '$(CURDIR)/docs/images'

##@ Release

ARCHES ?= amd64 arm64
IMAGE ?= spokefs:dev

dist: ## build a tarball, a .deb and an .rpm into dist/ (ARCHES=amd64 skips the slow cross-build; VERSION=1.2.3)
	GO=$(GO) deploy/packages/dist.sh dist $(ARCHES)

image: build ## build the container image into dist/spokefs-image.tar, without Docker (IMAGE=spokefs:dev)
	mkdir -p dist
	GOOS= GOARCH= $(GO) -C deploy/image run . -tag '$(IMAGE)' -o '$(CURDIR)/dist/spokefs-image.tar' '$(CURDIR)/bin/spokefs'

dist-all: ### also build an image for each architecture, the Helm chart and the Python wheel (needs micromamba)
	GO=$(GO) deploy/packages/dist-all.sh dist $(ARCHES)

release: build ### record this commit's commands, config keys, routes and a small store, for later commits to keep (as root)
	name=$$(deploy/packages/version.sh) && \
		{ [[ $$name != *-* ]] || { echo "$$name is no release: set sourceVersion in cmd/spokefs/version.go"; exit 1; }; } && \
		$(GO) test -count=1 ./cmd/spokefs -run TestReleasedInterface -record $$name && \
		$(WITH_TOOLS) e2e/compat/make-store.sh bin/spokefs e2e/compat/testdata/store-$$name-encrypted-conflict-bucket-directory.tar.zst

##@ Other

clean: ## remove build output
	rm -rf bin dist

# "##" describes a target of make help, "###" one that only make help-all lists, and "##@" begins a group.
list_targets = awk -F ':.* $(1) ' '/^\#\#@/ { print "\n" substr($$0, 5) } /^[a-z0-9-]+:/ && NF > 1 { printf "  %-20s %s\n", $$1, $$2 }' $(2)

help: ### list the main targets
	@$(call list_targets,##,Makefile)

help-all: ## list all targets, with the longer test suites and the measurements
	@$(call list_targets,###?,$(MAKEFILE_LIST))

include e2e/make/suites.mk e2e/make/measure.mk
