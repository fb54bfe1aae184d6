# The only front door. Anything longer than three lines is a script or `cargo xtask`.
# `verify` writes nothing, `fix` rewrites; `test` is what CI runs.

.DEFAULT_GOAL := help

TARGET = $(or $(CARGO_TARGET_DIR),target)
RELEASE = $(TARGET)/release
DEBUG = $(TARGET)/debug
DEMO = $(TARGET)/demo
MACHINE = $(shell uname -m)-unknown-linux-gnu
STATIC = $(TARGET)/$(MACHINE)/release
# The prefix of the tools for a MACHINE of another architecture, such as `aarch64-linux-gnu-`.
export CROSS = $(if $(filter $(shell uname -m)-%,$(MACHINE)),,$(subst -unknown,,$(MACHINE))-)
ARM64 = aarch64-unknown-linux-gnu
CACHE = $(or $(RINGRIFT_CACHE),$(or $(XDG_CACHE_HOME),$(HOME)/.cache)/ringrift)
SEEDS ?= 200
# Import groups are unstable in rustfmt.toml; as an argument they work on the stable toolchain.
FORMAT = cargo fmt --all -- --config group_imports=StdExternalCrate
# The demos select the same packages, so that they share one build.
DEMO_BUILD = cargo build --profile demo --no-default-features --features ringrift-embedded/without-gpu-probe \
	-p ringrift-agent -p ringrift-cli -p ringrift-match -p ringrift-demo -p ringrift-embedded -p hexzero \
	--bin ringrift-agent --bin ringrift --bin ringrift-match
# With the installed programs in the selection, other packages share their optimised dependencies.
STATIC_BUILD = packaging/build-static $(MACHINE) -p ringrift-agent -p ringrift-cli -p ringrift-match
# The tests on Kubernetes measure the static programs. They need no optimised build of their own.
LONG_TESTS = RINGRIFT_IMAGE_PROGRAMS=$(abspath $(STATIC)) tests/scripts/cargo-tool cargo-nextest nextest run -p ringrift-product --no-capture

##@ First steps
.PHONY: demo demo-gauntlet demo-torch check test fix wheel image push site

demo: ## three agents learn Hex while two of them are killed; SEED=7, GENERATIONS=40, SIDE=5 for a smaller board
	@echo "This compiles RingRift, and then three local agents learn Hex while two of them are killed."
	@echo "On two cores, that takes 4 to 12 minutes the first time, most of it for the build."
	@$(DEMO_BUILD) --bin demo --bin hexzero $(if $(filter 5,$(SIDE)),--features hexzero/five)
	@$(DEMO)/demo

demo-gauntlet: ## three agents and a gauntlet of chess engines; DEMO_ENGINE=own needs no package
	@[ "$(DEMO_ENGINE)" = own ] || tests/scripts/packages stockfish
	@$(DEMO_BUILD) --bin demo-gauntlet
	@$(DEMO)/demo-gauntlet

demo-torch: ## AlphaZero with PyTorch and OpenSpiel on three agents, until it beats plain MCTS (needs micromamba)
	@$(DEMO_BUILD)
	@tests/scripts/programs/run-torch $(DEMO) tests/scripts/programs/demo_torch.py $(TARGET)/demo-torch.png

check: ## format, lints and unit tests
	@tests/scripts/all check

test: ## what CI runs: check, simulation, real processes, a real API server, the chart; a part: STAGES="sim api"
	@tests/scripts/all test $(STAGES)

fix: ## rewrite what can be rewritten: format, lints, generated files
	cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
	$(FORMAT)
	cargo xtask crds
	$(MAKE) debug && xtask/reference/run $(DEBUG) write

wheel: static ## a Python package with the three static programs inside, in target/wheel
	@rm -f $(TARGET)/wheel/ringrift-*.whl
	@clients/python/wheel $(STATIC) $(TARGET)/wheel

image: static ## target/image/ringrift.tar, without a container engine (with one: packaging/image/Dockerfile)
	packaging/build-static $(MACHINE) --bins -p ringrift-controller
	@mkdir -p $(TARGET)/image
	@packaging/image/build $(TARGET)/image/ringrift.tar docker.io/local/ringrift:dev $(STATIC)

push: $(if $(REGISTRY),image) ## build the image and push it as REGISTRY/ringrift:TAG; TAG=dev
	@packaging/push $(TARGET)/image/ringrift.tar "$(or $(REGISTRY),$(error name a registry: make push REGISTRY=HOST/PROJECT))" "$(or $(TAG),dev)"

site: ## the documents as a site, in target/site
	@packaging/site $(TARGET)/site

##@ Longer checks
.PHONY: verify test-full sim chaos jax pytorch katago variants story spot soak gossip slurm azurite systemd arm64 browser receivers releases installs empty-root

verify: ## format, lints, rules, generated files, licences, documentation; writes nothing
	@tests/scripts/all verify

test-full: ## test, then the slow ones: the upgrade, Kubernetes, network namespaces, the browser, receivers, installs; needs root and hours
	@tests/scripts/all full $(STAGES)

sim: ## the core, consensus under it, and blobs with their backups, in seeded worlds; SEEDS=200
	$(STATIC_BUILD) -p ringrift-sim --bin ringrift-sim
	$(STATIC)/ringrift-sim queue --seeds 0..$(SEEDS)
	$(STATIC)/ringrift-sim data --seeds 0..$(SEEDS)

chaos: ## real agents under faults and load, ten minutes each with three and five, then switches of the modes and losses of voters; CHAOS="--minutes 1 --agents 3 --seed 7"
	@tests/scripts/packages util-linux mount e2fsprogs iproute2 nftables
	$(STATIC_BUILD) -p ringrift-chaos --bins
	@$(STATIC)/ringrift-chaos $(CHAOS)
	@$(if $(CHAOS),,$(STATIC)/ringrift-chaos --agents 3 --minutes 5 --rate 10000 --switches 10)
	@$(if $(CHAOS),,$(STATIC)/ringrift-chaos --agents 7 --voters 3 --minutes 5 --turnover 8)

jax: test-wheel ## three generations of examples/pgx, AlphaZero in JAX, on three agents
	@tests/scripts/programs/run $(TARGET)/test-wheel tests/scripts/programs/demo_jax.py

pytorch: debug ## the PyTorch guide's trainers through ten evictions each, Lightning in workers, and examples/ppo (needs micromamba and root)
	@tests/scripts/packages iproute2
	@tests/scripts/programs/run-torch $(DEBUG) tests/scripts/programs/pytorch.py

katago: debug ## examples/katago through two killed machines; the real scripts with KATAGO=CHECKOUT, else stand-ins (needs micromamba and root)
	@engine=$$(tests/scripts/conda-package katago 1.16.4) && PATH=$$PATH:$$engine \
	  tests/scripts/programs/run-torch $(DEBUG) tests/scripts/programs/katago.py $(DEBUG) $(KATAGO)

variants: test-wheel ## examples/variants: Fairy-Stockfish plays giveaway, three-check and shogi, and broken engines forfeit
	@tests/scripts/packages fairy-stockfish
	@tests/scripts/programs/run $(TARGET)/test-wheel tests/scripts/programs/variants.py

story: test-wheel ## the tutorial with a laptop, a head, two rented machines and a bucket, in network namespaces (needs micromamba)
	@tests/scripts/packages python3-venv util-linux mount iproute2 nftables curl hostname
	@rm -rf $(TARGET)/story && python3 -m pip download --quiet --dest $(TARGET)/story $(TARGET)/test-wheel/*.whl
	@server=$$(tests/scripts/seaweedfs) && WHEELS=$(TARGET)/story SEAWEEDFS=$$server tests/scripts/network/run story.py $(DEBUG)

spot: static ## a Training and long tasks for ten minutes while all machines vanish, then a restore from the store
	@tests/scripts/packages python3
	@PYTHONPATH=tests/scripts/programs tests/scripts/spot/run $(STATIC) $(TARGET)/spot

soak: wheel ## a Training with an archive for an hour, whether memory or disk grow, and its export; MINUTES=60
	@tests/scripts/packages python3-venv
	@tests/scripts/programs/run $(TARGET)/wheel tests/scripts/programs/soak.py $(or $(MINUTES),60)

gossip: wheel ## thirty agents in network namespaces under faults, beside Serf
	@tests/scripts/packages python3 util-linux mount iproute2 nftables serf
	@tests/scripts/network/run thirty.py $(STATIC)

slurm: debug ## the manual's recipe for the autoscaler on Debian's Slurm, with scancel
	@tests/scripts/packages python3 util-linux mount iproute2 slurmctld slurmd slurm-client munge
	@tests/scripts/network/run slurm.py $(DEBUG)

azurite: debug ## backups to the emulator of Azure Storage and restores from it, in a network namespace
	@tests/scripts/packages python3 util-linux mount iproute2 nftables
	@server=$$(tests/scripts/azurite) && AZURITE=$$server tests/scripts/network/run azure.py $(DEBUG)

systemd: wheel ## the agent under a real systemd with cgroup v2, in an emulated machine: limits of tasks, restarts of the agent
	@tests/scripts/packages qemu-system-x86 debootstrap debian-archive-keyring e2fsprogs util-linux binutils
	@tests/scripts/systemd/run $(STATIC)

arm64: ## cross-build the wheel for arm64, and run a Job and a gauntlet with it in an emulated machine
	@tests/scripts/packages gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-system-arm debootstrap debian-archive-keyring cpio
	rustup target add $(ARM64) && $(MAKE) wheel MACHINE=$(ARM64)
	@tests/scripts/arm64/run $(TARGET)/wheel

browser: test-wheel ## each page in Chromium, with axe-core; writes docs/pages/*.png, and all pictures into target/pictures
	@tests/scripts/packages chromium-headless-shell fonts-dejavu-core
	@tests/scripts/programs/run $(TARGET)/test-wheel tests/scripts/programs/browser.py $(DEBUG)/hexzero $(TARGET)/pictures docs/pages

receivers: test-wheel ## notifications over TLS, their signatures, and the alarm of a cluster without a majority
	@tests/scripts/packages openssl
	@tests/scripts/programs/run $(TARGET)/test-wheel tests/scripts/programs/receivers.py

# The packages of formats 10 and 11 cannot send a function from Python 3.14 or later.
releases: wheel ## the data, backups, examples and Python programs of every release, on the current programs (needs micromamba)
	@python=$$(tests/scripts/conda-package python 3.13.5) && PATH=$$python:$$PATH \
	  tests/scripts/programs/run $(TARGET)/wheel tests/scripts/programs/releases.py

installs: wheel ## install the wheel and the git URL, by pip and uv, and run a first Job with each
	@tests/scripts/install $(TARGET)/wheel

empty-root: release ## install that release as the tutorial says, into a root directory without any library
	@tests/scripts/packages util-linux mount iproute2 python3-venv
	@tests/scripts/empty-root $(TARGET)/dist

##@ Checks on Kubernetes
.PHONY: e2e e2e-long e2e-platform e2e-training

e2e: tools image debug ## a real three-node Kubernetes: the chart, the examples, tenants, self-service, GPUs, the rate of a pool, drains and kills
	$(LONG_TESTS) e2e::beyond_ci::pools

e2e-long: tools image debug ## 10,000 objects; then Kueue, an upgrade and back, a new secret, an eviction, five minutes without the API server
	@tests/scripts/cluster/build-kubernetes neighbours >/dev/null
	export RINGRIFT_BIN_DIR=$(abspath $(STATIC)); $(LONG_TESTS) api::beyond_ci
	export DISK_LIMITS=true; $(LONG_TESTS) e2e::beyond_ci::day_two

e2e-platform: tools image debug ## Argo CD and Flux install the charts and wait for verdicts; network and image policies hold
	@tests/scripts/packages git redis-server iptables && tests/scripts/cluster/build-kubernetes neighbours >/dev/null && tests/scripts/cluster/build-platform >/dev/null
	$(LONG_TESTS) e2e::beyond_ci::platform

e2e-training: tools image debug ## a Training in pods, through an outage of the API server and a drained node; the OpenSpiel example, changed by kubectl apply; a stream that shares a pod's GPU (needs micromamba)
	packaging/build-static $(MACHINE) --bins -p hexzero
	$(LONG_TESTS) e2e::beyond_ci::training

##@ Builds and tools
.PHONY: debug static test-wheel release crds tools clean-tools help

debug: ## all programs as the tests use them, in target/debug
	cargo build --profile test --workspace --bins

static:
	$(STATIC_BUILD) --bins

test-wheel: debug
	@tests/scripts/packages python3-venv
	@rm -f $(TARGET)/test-wheel/*.whl && clients/python/wheel $(DEBUG) $(TARGET)/test-wheel

release: image ## an archive, wheels, the image, the charts, licences and checksums, in target/dist
	@packaging/release $(STATIC) $(TARGET)/dist

crds: ## write the custom resources' YAML from their Rust types, and the chart's README from its values
	cargo xtask crds

tools: ## what the tests need and this machine lacks; the cache is outside of the repository
	@tests/scripts/packages stockfish containerd runc containernetworking-plugins iproute2 nftables openssl curl prometheus python3 skopeo
	@tests/scripts/debian-package docker-registry >/dev/null
	@tests/scripts/python-path >/dev/null
	@tests/scripts/cluster/build-kubernetes >/dev/null
	@tests/scripts/cargo-tool cargo-deny --version >/dev/null

clean-tools: ## remove that cache
	rm -rf "$(CACHE)"

help: ## this list
	@awk -F ':.*## ' '/^##@ /{print gap substr($$0, 5); gap = "\n"} /^[a-z0-9-]+:.*## /{printf "  make %-15s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

include benches/Makefile
