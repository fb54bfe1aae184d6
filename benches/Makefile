# The root's Makefile includes this file. Run its targets from there.

##@ Benchmarks
.PHONY: bench bench-queue bench-tasks bench-games bench-training bench-fleet bench-pages bench-catalog kills bench-docs drivers

bench: bench-queue bench-tasks bench-games bench-training bench-fleet bench-pages bench-catalog kills ## all eight benchmarks

bench-queue: static ## the queue beside etcd, NATS and RabbitMQ, then its page; a part, no page: BENCH="--only ours --part failover"
	@tests/scripts/packages rabbitmq-server
	@benches/queue/build-peers >/dev/null
	cargo build --release -p ringrift-bench --features peers
	@$(if $(BENCH),,rm -f target/bench/queue.json)
	@RINGRIFT_BIN_DIR=$(abspath $(STATIC)) RINGRIFT_PEERS_DIR=$$(benches/queue/build-peers) $(RELEASE)/ringrift-bench $(BENCH)
	@$(if $(BENCH),,$(RELEASE)/ringrift-bench --docs docs)

bench-tasks: wheel drivers ## programs, functions and transfers beside HyperQueue, Ray, GNU parallel and the last release, then their page
	@tests/scripts/packages python3-venv parallel util-linux iproute2
	@tests/scripts/programs/run $(TARGET)/wheel benches/peers.py docs/benchmarks/tasks.md $(STATIC)/programs

bench-games: wheel ## one-second games of Stockfish through three agents, beside the game runner alone and FASTCHESS=PATH, then their page
	@tests/scripts/packages python3-venv stockfish
	@tests/scripts/programs/run $(TARGET)/wheel benches/games.py docs/benchmarks/games.md

bench-training: wheel debug ## the delays of a Training, the errors of its gate, large ratings, five demos, batched matches, useful GPU time, leagues, and self-play beside Ray (needs micromamba), then their page
	@tests/scripts/packages python3-venv util-linux iproute2
	packaging/build-static $(MACHINE) --bins -p hexzero
	@tests/scripts/programs/run $(TARGET)/wheel benches/training.py docs/benchmarks/training.md $(DEBUG)/demo $(abspath $(STATIC)) $$(tests/scripts/build-previous --static)

bench-fleet: wheel drivers ## up to 2,000 simulated workers under faults, 400 real agents in overload, 100 in a burst and beside HyperQueue, then their page
	@tests/scripts/packages python3-venv
	@tests/scripts/programs/run $(TARGET)/wheel benches/fleet.py docs/benchmarks/fleet.md $(STATIC)/fleet

bench-pages: wheel ## the time and the size of large pages, and the cost of 200 open ones, then their page
	@tests/scripts/programs/run $(TARGET)/wheel benches/pages.py docs/benchmarks/pages.md

bench-catalog: wheel ## the memory, the idle CPU time and a backup's traffic with 100,000 and a million blobs, then their page
	@tests/scripts/programs/run $(TARGET)/wheel benches/catalog.py docs/benchmarks/catalog.md

kills: wheel ## a Job of 100,000 programs and then smaller ones, for 20 minutes, while agents, supervisors and programs get SIGKILL; KILLS="--minutes 5"
	@tests/scripts/packages python3-venv
	@tests/scripts/programs/run $(TARGET)/wheel benches/kills.py $(if $(KILLS),$(TARGET)/kills,docs/benchmarks) $(KILLS)

bench-docs: ## docs/benchmarks.md and its plots, from the figures of the last bench
	cargo build --release -p ringrift-bench
	@$(RELEASE)/ringrift-bench --docs docs

drivers:
	$(STATIC_BUILD) -p ringrift-drivers --bins
