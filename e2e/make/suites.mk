# Test suites that take too long for 'make test-all', or need more than CI's machine has. The Makefile includes this file.
.PHONY: sim soak sick growth explore mutants fuzz chaos nfs-site e2e-kube e2e-regions e2e-checkpoints e2e-dist terraform clouds s3-clients smb-judges arm64
SEEDS ?= 300
WORLD ?= 2 2 1 10000000
PACKAGES ?= ./cmd/spokefs/control/... ./cmd/spokefs/setup ./fabric/... ./cache/... ./storage/... ./prefetch/... ./internal/... ./protocols/...

##@ Longer simulations and fault tests

sim: ## run the seeded simulations; SEED=n replays one seed, SEEDS=n runs that many
	SPOKEFS_SEED=$(SEED) SPOKEFS_SEEDS=$(SEEDS) $(GO) test -count=1 -v -run 'TestSim' ./fabric/rights ./fabric/namespace
	SPOKEFS_SEED=$(SEED) SPOKEFS_SEEDS=$(SEEDS) SPOKEFS_REPLAY=1 $(GO) test -count=1 -timeout 1h -v -run 'TestSim|TestCheckpoints|TestReplay' -p 1 ./e2e/sim/...
	SPOKEFS_SEED=$(SEED) SPOKEFS_SEEDS=$(SEEDS) $(GO) test -count=1 -run 'TestRandom|TestRace|TestStepsAre' ./fabric/memfs ./fabric/spoke
	SPOKEFS_SEED=$(SEED) SPOKEFS_SEEDS=$(SEEDS) $(GO) test -count=1 -timeout 1h -run 'TestSimCollect' ./fabric/hub
	SPOKEFS_SEEDS=$(SEEDS) $(GO) test -count=1 -timeout 1h -run 'TestSimCut' ./fabric/hub/hubnode/internal/replica
	SPOKEFS_SEED=$(SEED) SPOKEFS_SEEDS=$(SEEDS) $(GO) test -count=1 -timeout 1h -run 'TestSimSite|TestSimCopy' ./fabric/spoke/site/sitecache ./fabric/spoke/spokenode/internal/mirror

soak: ## simulate whole nodes for SEEDS=n seeds starting at FIRST=n, continuing after a failure
	SPOKEFS_ALL=1 SPOKEFS_FIRST=$(FIRST) SPOKEFS_SEEDS=$(SEEDS) $(GO) test -count=1 -timeout 0 -v -run 'TestSim|TestCheckpoints' ./e2e/sim

sick: ## make each part sick in each way, in simulated time (CELL=hub_bucket/frozen runs one)
	$(GO) test -count=1 -timeout 1h -v -run 'TestOneSickPart/$(CELL)' ./e2e/sim/sick

explore: ## explore every state of a small model of the rights protocol; WORLD="inodes questions lost states"
	SPOKEFS_EXPLORE="$(WORLD)" $(GO) test -count=1 -timeout 0 -v -run 'TestExplore' ./fabric/rights

mutants: ## plant each bug of e2e/mutants, and write how many are caught into docs/internals/correctness.md
	SPOKEFS_MUTANTS=all $(GO) test -count=1 -timeout 0 -v -run 'TestMutants' ./e2e/mutants

fuzz: ## run every fuzz target for FUZZTIME (10s)
	@for p in $$($(GO) list ./...); do for f in $$($(GO) test -list '^Fuzz' $$p 2>/dev/null | grep ^Fuzz); do \
		echo "$$p $$f"; $(GO) test -run '^$$' -fuzz "^$$f$$" -fuzztime $${FUZZTIME:-10s} $$p || exit 1; done; done

chaos: ## run the long fault tests: random kills for 20 minutes, two sites in one directory for 10
	$(WITH_TOOLS) SPOKEFS_KILLS=20m SPOKEFS_STORM=10m $(GO) test -count=1 -v -timeout 1h -run 'TestRandomKills|TestStorm' ./e2e/cluster

nfs-site: ## move NFS clients and fail their nodes under a job, and log its waits (as root; NFS_SITE="-seed 2 -rounds 10")
	$(WITH_TOOLS) $(GO) test -count=1 -v -timeout 0 -parallel 1 -run 'TestJob|TestKeepalived' ./e2e/protocols/nfssite \
		-lease 15s -wan 60ms,1gbit -rounds 3 $(NFS_SITE)

growth: ## soak real nodes in mixed work for an hour, and fail if heap, goroutines, descriptors or disk keep growing (GROWTH="-length 8h -pace 1s")
	$(GO) test -count=1 -v -timeout 0 -run TestNothingKeepsGrowing ./e2e/operating/growth $(GROWTH)

##@ Other platforms and clients

e2e-kube: ## install the chart on a real Kubernetes of three nodes, and break things under a running reader (as root, with cgroup v1)
	tools=$$(e2e/tools.sh && e2e/kube/tools.sh) && eval "$$tools" && SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -timeout 1h -run . ./e2e/kube $(KUBE)

e2e-regions: ## train with PyTorch FSDP across three regions and their faults (as root; SCALE=0.1: a trial)
	tools=$$(e2e/tools.sh && e2e/training/regions/tools.sh) && eval "$$tools" && \
		SPOKEFS_REQUIRE_TOOLS=1 SPOKEFS_SCALE=$(SCALE) $(GO) test -count=1 -v -timeout 2h -run . ./e2e/training/regions && \
		SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -timeout 1h -run TestTraining ./e2e/protocols/nfssite

LOSSES ?= 6
e2e-checkpoints: ## destroy the nodes of PyTorch jobs while they save, 25 × LOSSES times, and resume at another site (as root)
	$(MAKE) $(LOADERS)/bin/python
	tools=$$(e2e/tools.sh) && eval "$$tools" && SPOKEFS_REQUIRE_TOOLS=1 \
		$(GO) test -count=1 -v -timeout 3h -parallel 3 -run . ./e2e/training/checkpoints -python $(LOADERS)/bin/python -losses $(LOSSES)

e2e-dist: ## build a whole release into dist/, and run a PyTorch job with its program and its wheel (as root)
	$(MAKE) dist-all VERSION=0.0.0-rc.1
	tools=$$(e2e/tools.sh && e2e/kube/tools.sh helm) && eval "$$tools" && \
		VERSION=0.0.0-rc.1 SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -run TestRelease ./e2e/deploy/packages

terraform: ## validate and test deploy/terraform with mocks, and run its boot scripts against MinIO (as root)
	tools=$$(e2e/tools.sh && e2e/deploy/terraform/tools.sh) && eval "$$tools" && \
		SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -timeout 1h -run . ./e2e/deploy/terraform

clouds: ## run a hub and imports on emulators of Google Cloud Storage and Azure Blob Storage
	tools=$$(e2e/deploy/clouds/tools.sh) && eval "$$tools" && SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -run . ./e2e/deploy/clouds

s3-clients: ## test S3 with boto3, rclone and s5cmd, and also with pyarrow, s3fs and dask (needs micromamba)
	SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -timeout 30m -run . ./e2e/protocols/s3clients

smb-judges: ## test SMB with the kernel's cifs client and smbtorture (as root)
	$(WITH_TOOLS) SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -timeout 30m -run 'KernelClient|Smbtorture' ./e2e/protocols/smb -judges

# -trimpath shares the compiled libraries with 'make dist'.
arm64: ## run the short tests for arm64 under qemu-user (PACKAGES="./storage/chunk ./cache")
	e2e/tools.sh arm64 && GOARCH=arm64 $(GO) test -trimpath -short -run . -exec qemu-aarch64 -timeout 2h $(PACKAGES)
