# make up      build and run a hub and a spoke
# make test    install what the tests need and run them
# make help    the rest
.DEFAULT_GOAL := build
SHELL := /bin/bash
GO ?= go
SEEDS ?= 300
SCALE ?= 1
LINK ?= 150ms,1gbit
MIB ?= 2048
SLOPE ?= 100ms,100mbit 100ms,1gbit 100ms,4gbit
WORLD ?= 2 2 1 10000000
# REQUIRE=1 makes a test fail where it would skip for want of a tool; CI sets it.
REQUIRE ?=
ifneq ($(REQUIRE),)
export SPOKEFS_REQUIRE_TOOLS = 1
endif
export CGO_ENABLED ?= 0
# With the same flags everywhere, each library is compiled once, and clones share the compiler's cache.
export GOFLAGS := $(GOFLAGS) -trimpath
# Tests also run the costly assertions (internal/base/invariant). bin/spokefs is built without them.
# Without pebblegozstd, the race detector's build would compile a zstd in C that bin/spokefs does not have.
test e2e e2e-kube faults chaos race test-build sim soak site: export GOFLAGS += -tags=invariants,pebblegozstd
build: export GOFLAGS := $(GOFLAGS)

.PHONY: dist-all e2e-dist loaders generate console lint-console console-screenshots bench-audit bench-standby bench-encryption bench-tenants slope first-copy
.PHONY: s3-clients smb-judges bench-sftp bench-nfs busy namespace scale clouds image e2e-kube e2e-regions terraform site test-build dist arm64 link docs release prefetch help build up demo test e2e faults chaos race sim index cachescale import soak explore mutants fuzz bench lint clean

help: ## list these targets
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | sed 's/:.*## /\t/' | expand -t 14

build: ## build bin/spokefs
	$(GO) build -trimpath -o bin/spokefs ./cmd/spokefs

ARCHES ?= amd64 arm64

dist: ## build a tarball, a .deb and an .rpm into dist/ (ARCHES=amd64 skips the slow cross-build; VERSION=1.2.3)
	GO=$(GO) deploy/packages/dist.sh dist $(ARCHES)

dist-all: ## also build an image for each architecture, the Helm chart and the Python wheel (needs micromamba)
	GO=$(GO) deploy/packages/dist-all.sh dist $(ARCHES)

e2e-dist: ## build a whole release into dist/, and run a PyTorch job with its program and its wheel (as root)
	$(MAKE) dist-all VERSION=0.0.0-rc.1
	tools=$$(e2e/tools.sh && e2e/kube/tools.sh helm) && eval "$$tools" && \
		VERSION=0.0.0-rc.1 SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -run TestRelease ./e2e/packages

up: build ## build and run a hub and a spoke in one process (UP="--wan 40ms,200mbit")
	./bin/spokefs up $(UP)

demo: build ## load a tree at a hub, read it at a spoke, check every byte (DEMO="DIR --json")
	./bin/spokefs demo $(DEMO)

# Every test runs in make test, unless it says why it cannot. Those that do see which target runs them.
export SPOKEFS_TARGET = $@
WITH_TOOLS = tools=$$(e2e/tools.sh) && eval "$$tools" &&
# -vet=off: lint has done that. -count=1: the cache of go test does not see the programs that tests build.
GO_TEST = $(GO) test -vet=off -count=1
# These stop nodes and wait for leases to end, so they run while the machine has little else to do.
FAULTS = ./e2e/cluster ./e2e/conform
# Most tests wait much of the time, so more run at once than there are cores.
AT_ONCE ?= $(shell echo $$(($$(nproc) + 3)))
SIDE_BY_SIDE = -p $(AT_ONCE) -parallel $(AT_ONCE) -timeout 20m
# These take longest, so they start first.
SLOW = ./e2e/console ./e2e/matrix ./fabric/hubnode ./e2e/packages ./e2e/bench ./e2e/nfslock ./e2e/train
test faults: export SPOKEFS_BUILT = $(CURDIR)/bin/spokefs

test: build faults ## install what the tests need, and run them
	$(WITH_TOOLS) $(GO_TEST) $(SIDE_BY_SIDE) $$($(GO) list $(SLOW) ./... | grep -vxF "$$($(GO) list $(FAULTS))")
	$(MAKE) race

faults: build ## run only the tests of nodes under faults, and of FUSE, NFS and S3 with real clients
	$(WITH_TOOLS) GO=$(GO) e2e/apart.sh $(AT_ONCE) $(FAULTS)

e2e: ## run only the end-to-end suites: real processes, mounts and clients
	$(WITH_TOOLS) $(GO_TEST) -timeout 1h ./e2e/...

IMAGE ?= spokefs:dev

image: build ## build the container image into dist/spokefs-image.tar, without Docker (IMAGE=spokefs:dev)
	mkdir -p dist
	GOOS= GOARCH= $(GO) -C deploy/image run . -tag '$(IMAGE)' -o '$(CURDIR)/dist/spokefs-image.tar' '$(CURDIR)/bin/spokefs'

e2e-kube: ## install the chart on a real Kubernetes of three nodes, and break things under a running reader (as root, with cgroup v1)
	tools=$$(e2e/tools.sh && e2e/kube/tools.sh) && eval "$$tools" && SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -timeout 1h ./e2e/kube $(KUBE)

e2e-regions: ## train with PyTorch FSDP across three regions and their faults, beside copying the data first (as root; SCALE=0.1: a trial)
	tools=$$(e2e/tools.sh && e2e/regions/tools.sh) && eval "$$tools" && \
		SPOKEFS_REQUIRE_TOOLS=1 SPOKEFS_SCALE=$(SCALE) $(GO) test -count=1 -v -timeout 2h ./e2e/regions

terraform: ## validate and test deploy/terraform with mocks, and run its boot scripts against MinIO (as root)
	tools=$$(e2e/tools.sh && e2e/terraform/tools.sh) && eval "$$tools" && \
		SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -timeout 1h ./e2e/terraform

clouds: ## run a hub and imports on emulators of Google Cloud Storage and Azure Blob Storage
	tools=$$(e2e/clouds/tools.sh) && eval "$$tools" && SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v ./e2e/clouds

s3-clients: ## test S3 with boto3, rclone and s5cmd, and also with pyarrow, s3fs and dask (needs micromamba)
	SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -timeout 30m ./e2e/s3clients

LOADERS = $(HOME)/.cache/spokefs-tools/loaders@3

$(LOADERS)/bin/python:
	micromamba create -q -y -p $(LOADERS) -c conda-forge --override-channels \
		python=3.12 pytorch-cpu numpy datasets h5py python-lmdb lightning accelerate transformers webdataset boto3 torchdata

loaders: $(LOADERS)/bin/python ## run real PyTorch loaders at cold spokes (as root; needs micromamba)
	cd deploy/python && $(LOADERS)/bin/python -B -m unittest tests/test_libraries.py tests/test_torchdata.py
	$(GO) test -count=1 -v -timeout 2h -run TestRealLoaders ./e2e/train -loaders $(LOADERS)/bin/python

smb-judges: ## test SMB with the kernel's cifs client and smbtorture (as root)
	$(WITH_TOOLS) SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -timeout 30m -run 'KernelClient|Smbtorture' ./e2e/smb -judges

bench-sftp: ## compare a warm SFTP read with OpenSSH's server on the local disk (as root)
	$(GO) test -count=1 ./e2e/transfer -run '^$$' -bench SFTPRead -benchtime 5x

.PHONY: bench-congestion loaders-nfs
bench-congestion: ## compare BBR with CUBIC between regions, with and without loss (as root)
	$(GO) test -count=1 ./e2e/regions -run '^$$' -bench CongestionControl -benchtime 1x

loaders-nfs: $(LOADERS)/bin/python ## compare the hit ratios of PyTorch loaders over the kernel's NFS 4 client and over FUSE (as root)
	$(WITH_TOOLS) $(GO) test -count=1 -v -timeout 1h -run TestLoadersOverNFS4 ./e2e/train -loaders $(LOADERS)/bin/python

bench-nfs: ## compare NFS 4.1 with NFS 3 and nfs-ganesha, through the kernel's client (as root)
	tools=$$(e2e/tools.sh bench) && eval "$$tools" && $(GO) test -count=1 ./e2e/conform -run '^$$' -bench NFS -benchtime 15x

chaos: ## run the long fault tests: random kills for 20 minutes, two sites in one directory for 10
	$(WITH_TOOLS) SPOKEFS_KILLS=20m SPOKEFS_STORM=10m $(GO) test -count=1 -v -timeout 1h -run 'TestRandomKills|TestStorm' ./e2e/cluster

# These and their tests start no goroutine, so the race detector would only make them slow.
SEQUENTIAL = /(fabric/(namespace|rights|manifest)|prefetch/(replay|internal/planner)|internal/base/randperm)$$
RACE = $$($(GO) list ./cmd/... ./fabric/... ./cache/... ./storage/... ./prefetch/... ./internal/... ./protocols/... | grep -vE '$(SEQUENTIAL)')

race: ## run the short tests under the race detector
	$(WITH_TOOLS) CGO_ENABLED=1 $(GO_TEST) -race -short $(SIDE_BY_SIDE) $(RACE)

test-build: ## only compile the tests, also for the race detector
	$(GO) list -test -deps -export ./... >/dev/null
	CGO_ENABLED=1 $(GO) list -race -test -deps -export $(RACE) >/dev/null

PACKAGES ?= ./fabric/... ./cache/... ./storage/... ./prefetch/... ./internal/... ./protocols/...

# -trimpath shares the compiled libraries with 'make dist'.
arm64: ## run the short tests for arm64 under qemu-user (PACKAGES="./storage/chunk ./cache")
	e2e/tools.sh arm64 && GOARCH=arm64 $(GO) test -trimpath -short -exec qemu-aarch64 -timeout 2h $(PACKAGES)

sim: ## run the seeded simulations; SEED=n replays one seed, SEEDS=n runs that many
	SPOKEFS_SEED=$(SEED) SPOKEFS_SEEDS=$(SEEDS) $(GO) test -count=1 -v -run 'TestSim' ./fabric/rights ./fabric/namespace
	SPOKEFS_SEED=$(SEED) SPOKEFS_SEEDS=$(SEEDS) SPOKEFS_REPLAY=1 $(GO) test -count=1 -timeout 1h -v -run 'TestSim|TestReplay' ./e2e/sim
	SPOKEFS_SEED=$(SEED) SPOKEFS_SEEDS=$(SEEDS) $(GO) test -count=1 -run 'TestRandom|TestRace|TestStepsAre' ./fabric/memfs ./fabric/spoke
	SPOKEFS_SEED=$(SEED) SPOKEFS_SEEDS=$(SEEDS) $(GO) test -count=1 -timeout 1h -run 'TestSimCollect' ./fabric/hub
	SPOKEFS_SEEDS=$(SEEDS) $(GO) test -count=1 -timeout 1h -run 'TestSimCut' ./fabric/hubnode/internal/replica
	SPOKEFS_SEED=$(SEED) SPOKEFS_SEEDS=$(SEEDS) $(GO) test -count=1 -timeout 1h -run 'TestSimSite|TestSimCopy' ./internal/site/sitecache ./fabric/spokenode/internal/mirror

index: ## measure bytes per chunk and lookup time in a hub index of ten million chunks
	SPOKEFS_CHUNKS=10000000 $(GO) test -count=1 -v -timeout 2h -run TestIndexIsSmallAndFlat ./fabric/state

cachescale: ## measure startup time, memory and open files of a cache of ten million chunks
	SPOKEFS_CHUNKS=10000000 $(GO) test -count=1 -v -timeout 1h -run TestALargeCacheStartsSmall ./cache

import: ## measure the CPU time to import a generated listing of a million objects across a hub restart
	SPOKEFS_OBJECTS=1000000 $(GO) test -count=1 -v -timeout 1h -run TestImportGoesOnAfterARestart ./fabric/hubnode

.PHONY: exportscale
exportscale: ## measure the CPU time to export a million empty files to a store in memory, and to find them unchanged
	SPOKEFS_OBJECTS=1000000 $(GO) test -count=1 -v -timeout 1h -run TestExportOfManyFiles ./fabric/hubnode

soak: ## simulate whole nodes for SEEDS=n seeds starting at FIRST=n, continuing after a failure
	SPOKEFS_ALL=1 SPOKEFS_FIRST=$(FIRST) SPOKEFS_SEEDS=$(SEEDS) $(GO) test -count=1 -timeout 0 -v -run 'TestSim' ./e2e/sim

explore: ## explore every state of a small model of the rights protocol; WORLD="inodes questions lost states"
	SPOKEFS_EXPLORE="$(WORLD)" $(GO) test -count=1 -timeout 0 -v -run 'TestExplore' ./fabric/rights

mutants: ## plant each bug of e2e/mutants, and write which seed catches it into docs/correctness.md
	SPOKEFS_MUTANTS=all $(GO) test -count=1 -timeout 0 -v -run 'TestMutants' ./e2e/mutants

prefetch: build ## simulate the prefetch cache against simple caches and an oracle (PREFETCH="--gen guard")
	./bin/spokefs bench prefetch $(PREFETCH)

link: ## write and read one file over a simulated link, in simulated time (LINK=150ms,1gbit MIB=2048)
	SPOKEFS_LINK=$(LINK) SPOKEFS_MIB=$(MIB) $(GO) test -count=1 -v -timeout 1h -run TestOneFileFillsALongLink ./fabric/spoke

slope: ## show the share of faster and faster links that the default settings reach, in simulated time (SLOPE="100ms,1gbit" TRIPS=24)
	SPOKEFS_LINKS="$(SLOPE)" SPOKEFS_TRIPS=$(TRIPS) $(GO) test -count=1 -v -timeout 1h -run TestSlopeOfLinks ./fabric/spoke

first-copy: ## copy a tree over a simulated link and show when the link idles, in simulated time (SCALE=1)
	SPOKEFS_SCALE=$(SCALE) SPOKEFS_LINK="40ms,200mbit 150ms,200mbit" $(GO) test -count=1 -v -timeout 1h -run TestFirstCopyKeepsALinkBusy ./fabric/spoke

site: ## measure the WAN bytes of a site whose nodes share a cache, as processes in network namespaces
	SPOKEFS_SITE_MIB=128 SPOKEFS_SITE_NODES=16 $(GO) test -count=1 -v -run TestSiteFetchesOnce ./e2e/cluster
	SPOKEFS_SITE_MIB=256 SPOKEFS_SITE_NODES=8 $(GO) test -count=1 -v -run TestSiteLoses ./e2e/cluster
	SPOKEFS_SITE_MIB=1536 SPOKEFS_SITE_CACHE_MIB=512 $(GO) test -count=1 -v -run TestSiteHoldsMore ./e2e/cluster

BUSY_NODES ?= 10 100 1000

busy: ## measure a hub under BUSY_NODES busy nodes in simulated time (SPOKEFS_SITES, _FILES, _FILE_KIB or _FILE_BYTES, _CHECKPOINT_KIB, _PREFETCH)
	for n in $(BUSY_NODES); do SPOKEFS_NODES=$$n SPOKEFS_SITES=$${SPOKEFS_SITES:-$$((n > 250 ? n / 50 : 5))} SPOKEFS_FILES=$${SPOKEFS_FILES:-1000} \
		SPOKEFS_CHECKPOINT_KIB=$${SPOKEFS_CHECKPOINT_KIB:-64} GOMEMLIMIT=$${GOMEMLIMIT:-12500MiB} \
		$(GO) test -count=1 -v -timeout 0 -run TestBusyNodes ./e2e/scale/busy || exit 1; done

namespace: ## measure a real hub with 20 million files, and a node that serves 14 million of them (SPOKEFS_FILES, _PACKED_EVERY)
	SPOKEFS_TARGET=namespace $(GO) test -count=1 -v -timeout 0 -run TestLargeNamespace ./e2e/scale

scale: busy ## also measure garbage collection at two sizes, and the hub and the membership with 1,000 idle nodes
	for n in 1500 15000; do SPOKEFS_FILES=$$n $(GO) test -count=1 -v -timeout 1h -run TestMaintenance ./e2e/scale || exit 1; done
	for n in 100 1000; do SPOKEFS_NODES=$$n SPOKEFS_RENEWALS=12 $(GO) test -count=1 -p 1 -v -timeout 1h -run 'TestHubWithManyNodes|TestMembership' ./e2e/scale ./internal/site/sitecache || exit 1; done

fuzz: ## run every fuzz target for FUZZTIME (10s)
	@for p in $$($(GO) list ./...); do for f in $$($(GO) test -list '^Fuzz' $$p 2>/dev/null | grep ^Fuzz); do \
		echo "$$p $$f"; $(GO) test -run '^$$' -fuzz "^$$f$$" -fuzztime $${FUZZTIME:-10s} $$p || exit 1; done; done

# A trial on a smaller data set does not touch the page.
# The release whose CPU time the benchmarks compare with.
BASELINE ?= e87e1e3

bin/spokefs-$(BASELINE):
	tree=$$(mktemp -d) && trap 'rm -rf "$$tree"' EXIT && git archive $(BASELINE) | tar -x -C "$$tree" && \
		$(GO) -C "$$tree" build -o '$(CURDIR)/$@' ./cmd/spokefs

bench: build bin/spokefs-$(BASELINE) ## run the benchmarks and update docs/benchmarks.md (SCALE=0.05: a trial; BENCH="more flags")
	cd e2e/bench/gonfs && $(GO) build -trimpath -o ../../../bin/gonfs .
	$(GO) build -trimpath -o bin/bench ./e2e/bench/run
	tools=$$(e2e/tools.sh bench) && eval "$$tools" && ./bin/bench -scale $(SCALE) -gonfs bin/gonfs -baseline bin/spokefs-$(BASELINE) \
		$(if $(filter 1,$(SCALE)),-page docs/benchmarks.md) $(BENCH)

generate: ## write the admin routes, both Go clients, the OpenAPI document and the console's types from internal/control/ops
	$(GO) run ./internal/control/ops/generate
	$(GO) test -count=1 ./internal/control/ops -run Reference -update

docs: generate ## also write the reference pages from the help texts, fabric/config and internal/monitor/metrics
	$(GO) test -count=1 ./cmd/spokefs -run 'Test(CLI|Config)Reference' -update
	$(GO) test -count=1 ./internal/monitor/metrics -run TestReference -update
	$(GO) test -count=1 ./e2e/manual -run Reference -update

release: build ## record this commit's API, commands, config keys, routes and a small store, for later commits to keep (as root)
	name=$$(git rev-parse --short=7 HEAD) && $(GO) test -count=1 ./e2e/compat ./cmd/spokefs -run 'TestAPI|TestReleasedInterface' -record $$name && \
		e2e/compat/make-store.sh bin/spokefs encrypted e2e/compat/testdata/store-$$name-encrypted.tar.zst

lint: lint-console ## run gofmt, vet, staticcheck, ruff, mypy, eslint and tsc
	@out=$$(gofmt -l $$(git ls-files '*.go' | grep -v '\.pb\.go$$')); [ -z "$$out" ] || { echo "not gofmt-ed: $$out"; exit 1; }
	$(GO) vet ./...
	$(GO) -C deploy/image vet .
	tools=$$(e2e/tools.sh lint) && eval "$$tools" && $$SPOKEFS_STATICCHECK ./... && (cd deploy/image && $$SPOKEFS_STATICCHECK .) && \
		cd deploy/python && ruff check --no-cache --config pyproject.toml $$(git ls-files ":/*.py") && mypy --cache-dir=/dev/null && \
		cd ../examples/fsdp && mypy --cache-dir=/dev/null

console: ## build the web console into internal/control/console/dist, which is committed (needs Node.js)
	e2e/console/tools.sh npm && npm --prefix internal/control/console/web run --silent build

lint-console: ## run tsc and eslint on the web console
	e2e/console/tools.sh npm && npm --prefix internal/control/console/web run --silent lint

console-screenshots: ## take the screenshots of the console that the README shows (as root)
	SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 ./e2e/console -run TestScreenshots -screenshots '$(CURDIR)/docs/images'

bench-encryption: ## measure what encrypting a spoke's cache and journal costs (needs FUSE, and 8 GiB of disk)
	$(GO) test -count=1 -timeout 30m ./e2e/residency -run '^$$' -bench Encryption -benchtime 7x

bench-tenants: ## measure what a tenant keeps of its share of a spoke's cache and link beside a greedy one
	$(GO) test -count=1 -timeout 30m ./e2e/tenants -run '^$$' -bench Shares -benchtime 1x

bench-standby: ## measure what a standby costs writers, what a promotion loses and how long it takes (as root)
	$(WITH_TOOLS) $(GO) test -count=1 -v -run 'TestStandbyFigures|TestPlannedSwitch' ./e2e/cluster

bench-audit: ## measure what the access audit costs on cached small files (as root)
	$(GO) test -count=1 ./e2e/monitoring -run '^$$' -bench AccessAudit -benchtime 200x

clean: ## remove build output
	rm -rf bin dist
