# What people do here, one word each. The work is in scripts/, and each script installs and builds what it needs.
.DEFAULT_GOAL := help
.PHONY: help build demo test test-all sim soak soak-disks upgrade compat lint bench bench-peers fuzz proofs

help: ## Say what there is
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' Makefile | expand -t 16

build: ## Build eunoed and eunoe
	@scripts/build.sh

demo: ## Three nodes, a chat file, a kill -9 in the middle (CHATS=FILE.jsonl[.gz])
	@scripts/demo.sh $(CHATS)

test: ## Run the tests (TESTS='-p eunoe-core' for some)
	@scripts/test.sh $(TESTS)

test-all: ## Run all tests, those that take long too: every cluster of real processes, faults on purpose
	@EUNOE_TESTS=all scripts/test.sh

sim: ## Simulate clusters, one per seed (SEEDS=2000 FIRST=1)
	@SEEDS=$(SEEDS) FIRST=$(FIRST) scripts/sim.sh

soak: ## Everything goes wrong under load on machines of their own, as root (EUNOE_SOAK_MINUTES=30 EUNOE_SEED=…)
	@scripts/soak.sh

soak-disks: ## Kill, cut power, fill, freeze and flip until something is lost (EUNOE_SOAK_MINUTES=30)
	@scripts/soak-disks.sh

upgrade: ## Upgrade a cluster under load, node by node, from another release (FROM=tag)
	@scripts/upgrade.sh $(FROM)

compat: ## Check that programs and data of the last release still work
	@scripts/compat/check.sh

lint: ## Check format, clippy and the protocol
	@scripts/lint.sh

bench: ## Measure, and print a table with ratios
	@scripts/bench.sh $(BENCH)

bench-peers: ## Measure beside etcd, PostgreSQL, NATS JetStream and Redis, in one run
	@scripts/bench-peers.sh

proofs: ## Flip every bit of a receipt, its policy and its ticket, and fuzz what auditors read 10 million times
	@scripts/proofs.sh

fuzz: ## Fuzz what reads bytes (FUZZ_SECONDS=60 for each, FUZZ_TARGET=NAME for one)
	@scripts/fuzz.sh
