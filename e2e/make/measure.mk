# The measurements behind the manual's figures. The Makefile includes this file.
.PHONY: bench bench-copying bench-start bench-weights bench-headline bench-cpu bench-bytes bench-nfs bench-congestion bench-encryption bench-tenants bench-standby bench-audit
.PHONY: prefetch loaders loaders-tensorflow loaders-jax loaders-nfs
.PHONY: link slope cloud site index cachescale import busy epochs namespace scale
LINK ?= 150ms,1gbit
MIB ?= 2048
SLOPE ?= 100ms,100mbit 100ms,1gbit 100ms,4gbit
BUSY_NODES ?= 10 100 1000

##@ Measure speed

# The commit of the release whose CPU time bench-cpu compares with: 0.4.0.
CPU_BASELINE ?= f2688c2
# That of the last release without deltas: 0.5.0.
WITHOUT_DELTAS = be272e0c

$(sort bin/spokefs-$(CPU_BASELINE) bin/spokefs-$(WITHOUT_DELTAS)): bin/spokefs-%:
	tree=$$(mktemp -d) && trap 'rm -rf "$$tree"' EXIT && git archive $* | tar -x -C "$$tree" && \
		$(GO) -C "$$tree" build -o '$(CURDIR)/$@' ./cmd/spokefs

# A run with a smaller data set or further flags does not touch the page, unless BENCH has -page.
bench: build ## run the benchmarks and update docs/benchmarks/reads-and-writes.md (SCALE=0.05: a trial; BENCH="more flags")
	cd e2e/bench/gonfs && $(GO) build -trimpath -o ../../../bin/gonfs .
	$(GO) build -trimpath -o bin/bench ./e2e/bench/run
	tools=$$(e2e/tools.sh bench) && eval "$$tools" && ./bin/bench -scale $(SCALE) -gonfs bin/gonfs \
		$(or $(BENCH),$(if $(filter 1,$(SCALE)),-page docs/benchmarks/reads-and-writes.md))

bench-copying: build ## time a PyTorch job over FUSE and NFS, and after rclone copy; write its chart and table (as root; a trial: SCALE=0.05)
	$(GO) build -trimpath -o bin/bench ./e2e/bench/run
	tools=$$(e2e/tools.sh main-paths) && eval "$$tools" && clients=$$(e2e/protocols/s3clients/tools.sh) && \
		PATH=$$clients:$$PATH ./bin/bench -steps copying -scale $(SCALE) \
		$(if $(filter 1,$(SCALE)),-chart docs/images/copying.svg -page docs/benchmarks/training.md,-chart bin/copying.svg) $(BENCH)

bench-headline: build ## run RetinaNet's reads with PyTorch on spokefs, rclone mount and JuiceFS, and draw their chart (as root; a trial: SCALE=0.15)
	$(GO) build -trimpath -o bin/bench ./e2e/bench/run
	tools=$$(e2e/tools.sh bench) && eval "$$tools" && ./bin/bench -steps headline -scale $(SCALE) \
		$(if $(filter 1,$(SCALE)),-chart docs/images/train.svg) $(BENCH)

bench-cpu: build bin/spokefs-$(CPU_BASELINE) ## compare each path's CPU time per byte with release 0.4.0 (a trial: SCALE=0.2 BENCH="-turns 1")
	$(GO) build -trimpath -o bin/bench ./e2e/bench/run
	$(WITH_TOOLS) ./bin/bench -steps cpu -scale $(SCALE) -baseline bin/spokefs-$(CPU_BASELINE) $(BENCH)

# Two releases of a source tree that anybody can download.
TREES ?= $(shell $(GO) -C / mod download -json golang.org/x/tools@v0.51.0 golang.org/x/tools@v0.54.0 | sed -n 's/.*"Dir": "\(.*\)",/\1/p')

bench-bytes: build ## count the WAN bytes of real data beside rsync -z and rclone copy (as root; TREES="OLD NEW": your own versions)
	$(GO) build -trimpath -o bin/bench ./e2e/bench/run
	tools=$$(e2e/tools.sh bench) && eval "$$tools" && ./bin/bench -steps bytes -scale 0.01 $(addprefix -tree ,$(TREES)) $(BENCH)

bench-nfs: ## compare NFS 4.1 with NFS 3 and nfs-ganesha, through the kernel's client (as root)
	tools=$$(e2e/tools.sh bench) && eval "$$tools" && $(GO) test -count=1 ./e2e/protocols/conform -run '^$$' -bench NFS -benchtime 15x

bench-congestion: ## compare BBR with CUBIC between regions, with and without loss (as root)
	$(GO) test -count=1 ./e2e/training/regions -run '^$$' -bench CongestionControl -benchtime 1x

bench-encryption: ## measure what encrypting a spoke's cache and journal costs (needs FUSE, and 8 GiB of disk)
	$(GO) test -count=1 -timeout 30m ./e2e/operating/residency -run '^$$' -bench Encryption -benchtime 7x

bench-tenants: ## measure what a tenant keeps of its share of a spoke's cache and link beside a greedy one
	$(GO) test -count=1 -timeout 30m ./e2e/operating/tenants -run '^$$' -bench Shares -benchtime 1x

bench-standby: ## measure what a standby costs writers, what a promotion loses and how long it takes (as root)
	$(WITH_TOOLS) $(GO) test -count=1 -v -run 'TestStandbyFigures|TestPlannedSwitch' ./e2e/cluster

bench-audit: ## measure what the access audit costs on cached small files (as root)
	$(GO) test -count=1 ./e2e/operating/monitoring -run '^$$' -bench AccessAudit -benchtime 200x

##@ Measure prefetch

LOADERS = $(HOME)/.cache/spokefs-tools/loaders@3

$(LOADERS)/bin/python:
	micromamba create -q -y -p $(LOADERS) -c conda-forge --override-channels \
		python=3.12 pytorch-cpu numpy datasets h5py python-lmdb lightning accelerate transformers webdataset boto3 torchdata

$(LOADERS)-tensorflow/bin/python:
	micromamba create -q -y -p $(LOADERS)-tensorflow -c conda-forge --override-channels python=3.11 tensorflow-cpu

$(LOADERS)-jax/bin/python:
	micromamba create -q -y -p $(LOADERS)-jax -c conda-forge --override-channels python=3.11 'jaxlib=*=cpu*' jax orbax-checkpoint

bench-weights: build bin/spokefs-$(WITHOUT_DELTAS) $(LOADERS)/bin/python ## train models, send their versions between sites, and draw the chart (as root; a trial: SCALE=0.1)
	$(GO) build -trimpath -o bin/bench ./e2e/bench/run
	tools=$$(e2e/tools.sh bench) && eval "$$tools" && clients=$$(e2e/protocols/s3clients/tools.sh) && PATH=$$clients:$$PATH \
		./bin/bench -steps versions -scale $(SCALE) -python $(LOADERS)/bin/python -baseline bin/spokefs-$(WITHOUT_DELTAS) \
		-chart $(if $(filter 1,$(SCALE)),docs/images,bin)/weights.svg $(BENCH)

bench-start: build $(LOADERS)/bin/python ## time a first import and from_pretrained at a new site (as root; a trial: SCALE=0.1 BENCH="-link 1000 -paths fuse")
	$(GO) build -trimpath -o bin/bench ./e2e/bench/run
	tools=$$(e2e/tools.sh main-paths) && eval "$$tools" && ./bin/bench -steps start -scale $(SCALE) -python $(LOADERS)/bin/python $(BENCH)

prefetch: build ## simulate the prefetch cache against simple caches and an oracle (PREFETCH="--gen guard")
	./bin/spokefs bench prefetch $(PREFETCH)

loaders: $(LOADERS)/bin/python loaders-tensorflow loaders-jax ## run real PyTorch, TensorFlow and JAX jobs at cold spokes (as root; needs micromamba)
	cd deploy/python && $(LOADERS)/bin/python -B -m unittest tests/test_libraries.py tests/test_torchdata.py
	$(GO) test -count=1 -v -timeout 2h -run 'TestRealLoaders|TestRunDoesNoHarm' ./e2e/training/train -loaders $(LOADERS)/bin/python

loaders-tensorflow loaders-jax: loaders-%: $(LOADERS)-%/bin/python
	$(GO) test -count=1 -v -timeout 1h -run TestRealLoaders ./e2e/training/train -loaders $< -framework $*

loaders-nfs: $(LOADERS)/bin/python ## compare the hit ratios of PyTorch loaders over the kernel's NFS 4 client and over FUSE (as root)
	$(WITH_TOOLS) $(GO) test -count=1 -v -timeout 1h -run TestLoadersOverNFS4 ./e2e/training/train -loaders $(LOADERS)/bin/python

##@ Measure the link

link: ## write and read one file over a simulated link, in simulated time (LINK=150ms,1gbit MIB=2048)
	SPOKEFS_LINK=$(LINK) SPOKEFS_MIB=$(MIB) $(GO) test -count=1 -v -timeout 1h -run TestOneFileFillsALongLink ./fabric/spoke

slope: ## show the share of faster and faster links that the default settings reach, in simulated time (SLOPE="100ms,1gbit" TRIPS=24)
	SPOKEFS_LINKS="$(SLOPE)" SPOKEFS_TRIPS=$(TRIPS) $(GO) test -count=1 -v -timeout 1h -run TestSlopeOfLinks ./fabric/spoke

cloud: ## save and read large files on a bucket with S3's latency and rates, in simulated time (needs 20 GB of disk)
	$(GO) test -count=1 -v -timeout 1h -run OnACloudsBucket ./fabric/spoke

site: ## measure the WAN bytes of a site whose nodes share a cache, as processes in network namespaces
	SPOKEFS_SITE_MIB=128 SPOKEFS_SITE_NODES=16 $(GO) test -count=1 -v -run TestSiteFetchesOnce ./e2e/cluster
	SPOKEFS_SITE_MIB=256 SPOKEFS_SITE_NODES=8 $(GO) test -count=1 -v -run TestSiteLoses ./e2e/cluster
	SPOKEFS_SITE_MIB=1536 SPOKEFS_SITE_CACHE_MIB=512 $(GO) test -count=1 -v -run TestSiteHoldsMore ./e2e/cluster
	$(GO) test -count=1 -v -run TestSitePinsAndDrains ./e2e/cluster

##@ Measure scale

index: ## measure bytes per chunk, lookup time and the rate of saves in a hub index of ten million chunks
	SPOKEFS_CHUNKS=10000000 $(GO) test -count=1 -v -timeout 2h -run 'IndexIsSmallAndFlat|SaveIntoALargeIndex' ./fabric/hub/state

cachescale: ## measure startup time, memory and open files of a cache of ten million chunks
	SPOKEFS_CHUNKS=10000000 $(GO) test -count=1 -v -timeout 1h -run TestALargeCacheStartsSmall ./cache

import: ## measure the CPU time to import a generated listing of a million objects across a hub restart
	SPOKEFS_OBJECTS=1000000 $(GO) test -count=1 -v -timeout 1h -run TestImportGoesOnAfterARestart ./fabric/hub/hubnode

busy: ## measure a hub under BUSY_NODES busy nodes in simulated time (SPOKEFS_SITES, _FILES, _FILE_KIB or _FILE_BYTES, _CHECKPOINT_KIB, _PREFETCH)
	for n in $(BUSY_NODES); do SPOKEFS_NODES=$$n SPOKEFS_SITES=$${SPOKEFS_SITES:-$$((n > 250 ? n / 50 : 5))} SPOKEFS_FILES=$${SPOKEFS_FILES:-1000} \
		SPOKEFS_CHECKPOINT_KIB=$${SPOKEFS_CHECKPOINT_KIB:-64} GOMEMLIMIT=$${GOMEMLIMIT:-12500MiB} \
		$(GO) test -count=1 -v -timeout 0 -run TestBusyNodes ./e2e/scale/busy || exit 1; done

epochs: ## count the hub calls of two epochs over 1.3 million live files at a large machine, in simulated time (SPOKEFS_FILES)
	SPOKEFS_FILES=$${SPOKEFS_FILES:-1300000} $(GO) test -count=1 -v -timeout 2h -run TestASecondEpochOfLiveFiles ./e2e/scale/busy

namespace: ## measure a real hub with 20 million files, and a node that serves 14 million of them (SPOKEFS_FILES, _PACKED_EVERY)
	SPOKEFS_TARGET=namespace $(GO) test -count=1 -v -timeout 0 -run TestLargeNamespace ./e2e/scale

scale: busy ## also measure garbage collection at two sizes, and the hub and the membership with 1,000 idle nodes
	for n in 1500 15000; do SPOKEFS_FILES=$$n $(GO) test -count=1 -v -timeout 1h -run TestMaintenance ./e2e/scale || exit 1; done
	for n in 100 1000; do SPOKEFS_NODES=$$n SPOKEFS_RENEWALS=12 $(GO) test -count=1 -p 1 -v -timeout 1h -run 'TestHubWithManyNodes|TestMembership' ./e2e/scale ./fabric/spoke/site/sitecache || exit 1; done
