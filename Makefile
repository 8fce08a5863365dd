# Each target runs a script in scripts/, which installs and builds what it needs.
.DEFAULT_GOAL := help
.PHONY: help build check dist test-dist demo chat test test-e2e test-sim test-all test-k8s test-sdk test-web sim soak soak-disks upgrade compat reference lint bench bench-quick bench-peers fuzz proofs

help: ## List the targets
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' Makefile | expand -t 20

build: ## Build eunoed and eunoe
	@scripts/build.sh

check: ## Check formatting, clippy and the docs, and run the fast tests of the changed crates and capabilities (BASE=commit)
	@scripts/check.sh $(BASE)

dist: ## Build a tarball, a Debian package and the chart in target/dist (EUNOE_BINARIES=DIR skips compiling)
	@scripts/dist/build.sh

test-dist: dist ## Unpack both elsewhere and use them (EUNOE_DIST_CHROOT=1 also installs the package; needs root)
	@scripts/dist/test.sh

demo: ## Import chats into three nodes, kill a leader, show erasure, consent and export (CHATS=FILE EUNOE_BINARIES=DIR)
	@scripts/demo.sh $(CHATS)

chat: ## Start a cluster, the example live chat and the console (EUNOE_BINARIES=DIR skips compiling)
	@scripts/web/chat.sh

test: ## Run the fast tests (TESTS='-p eunoe-core' selects a crate, TESTS=e11_ a name, from any tier)
	@scripts/test.sh $(TESTS)

test-e2e: ## Run the other tests of real processes (TESTS=… selects)
	@EUNOE_TESTS=e2e scripts/test.sh $(TESTS)

test-sim: ## Run the simulator's sweeps and regression seeds, and the exhaustive models (TESTS=… selects)
	@EUNOE_TESTS=sim scripts/test.sh $(TESTS)

test-all: ## Run all three tiers, the slow tests and the injected bugs (TESTS=… selects)
	@EUNOE_TESTS=all scripts/test.sh $(TESTS)

test-k8s: ## Test the Helm chart on a local Kubernetes under load; needs root and cgroup v1 (STEPS=…)
	@scripts/kubernetes/test.sh $(STEPS)

test-sdk: ## Test the SDKs, their packages and the conformance scenario
	@scripts/sdk/test.sh

test-web: ## Test the example live chat and the console in Chromium
	@scripts/web/test.sh

sim: ## Simulate clusters, one per seed (SEEDS=2000 FIRST=1)
	@SEEDS=$(SEEDS) FIRST=$(FIRST) scripts/test/sim.sh

soak: ## Inject faults under load; needs root (EUNOE_SOAK_MINUTES=30 EUNOE_SEED=…)
	@scripts/test/soak.sh

soak-disks: ## Repeat the crash, power-loss and disk-fault tests (EUNOE_SOAK_MINUTES=30)
	@scripts/test/soak-disks.sh

upgrade: ## Upgrade a cluster under load, node by node, from another release (FROM=tag)
	@scripts/test/upgrade.sh $(FROM)

compat: ## Check what the last release's manual shows, and the data of all releases
	@scripts/compat/check.sh

reference: build ## Regenerate the reference for the CLI, the configuration, errors and OpenAPI
	@python3 -B scripts/docs/reference.py "$${CARGO_TARGET_DIR:-target}/debug"

lint: ## Check formatting, clippy, the protocol, scripts, licences, workflows, alerts and the chart
	@scripts/lint.sh

bench: ## Run the benchmarks and print a table with ratios (BENCH=scale compares 3, 6 and 9 nodes)
	@scripts/bench/run.sh $(BENCH)

bench-quick: ## Measure the CPU time of a live-chat message in two minutes (BENCH=compare adds the first build)
	@scripts/bench/quick.sh $(BENCH)
bench-peers: ## Compare with etcd, PostgreSQL, NATS JetStream and Redis in one run
	@scripts/bench/peers.sh

proofs: ## Flip every bit of a receipt, policy and ticket; fuzz audit formats 10 million times
	@scripts/test/proofs.sh

fuzz: ## Fuzz the decoders (FUZZ_SECONDS=60 per target, FUZZ_TARGET=NAME selects one)
	@scripts/test/fuzz.sh
