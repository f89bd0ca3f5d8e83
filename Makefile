# FoxMQ's commands. `make dev` and `make test` are the two that a newcomer needs.

GO      ?= go
LINT    := $(GO) tool -modfile=tools/go.mod golangci-lint
VERSION := $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
LDFLAGS := -s -w -X main.version=$(VERSION)
SEEDS   ?= 1000
SEED    ?= 1
MINUTES ?= 60

.DEFAULT_GOAL := build

.PHONY: build
build: ## the daemon, into bin/
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o bin/foxmq ./cmd/foxmq

.PHONY: dev
dev: build ## a four-node cluster on loopback, ready to use, until Ctrl-C
	bin/foxmq dev

# With the settings of `build`, the daemon, the checks and the tests share what has been compiled.
check test test-docker: export CGO_ENABLED := 0
check test test-docker: export GOFLAGS := $(shell $(GO) env GOFLAGS) -trimpath

# Three packages at a time, since those with clusters of real processes wait more than they work, and the longest first.
.PHONY: test
test: build ## every test that a change must pass, in about 10 minutes on 2 cores
	$(GO) test -p 3 -timeout 20m ./test/chaos ./internal/node ./internal/sim ./internal/consensus/... ./test/... ./...

.PHONY: test-race
test-race: ## the concurrent packages under the race detector
	$(GO) test -race -short -timeout 15m ./internal/node/... ./internal/broker/... ./internal/gossip/... ./internal/listener/quic/... ./internal/users/...

.PHONY: test-long
test-long: build ## soaks, 100 kills of one node and 50 of all, many more seeds and graphs, a minute of every fuzzer
	FOXMQ_LONG=1 $(GO) test -timeout 4h ./...
	$(MAKE) fuzz FUZZTIME=60s

FUZZTIME ?= 60s
.PHONY: fuzz
fuzz: ## each fuzz target for FUZZTIME
	@GO="$(GO)" sh test/fuzz.sh $(FUZZTIME)

.PHONY: sim
sim: ## SEEDS simulated clusters, of N members and of KIND if these are set
	$(GO) run ./cmd/simulate -seed $(SEED) -seeds $(SEEDS) $(if $(N),-members $(N)) $(if $(KIND),-kind '$(KIND)')

.PHONY: sim-watch
sim-watch: ## the run of SEED, or of the line REPLAY that a failure printed, step by step
	$(GO) run ./cmd/simulate -watch $(if $(REPLAY),-replay '$(REPLAY)',-seed $(SEED)) $(if $(SVG),-svg $(SVG))

.PHONY: soak
soak: ## simulated clusters of every kind for MINUTES; the table goes to bin/soak.md
	@mkdir -p bin
	$(GO) run ./cmd/simulate -seed $(SEED) -minutes $(MINUTES) -out bin/soak.md $(if $(KIND),-kind '$(KIND)')

FAULTS ?=
.PHONY: chaos
chaos: build ## four real nodes, harmed for MINUTES by faults drawn from SEED, all of them or FAULTS=kill,freeze,cut,wipe,rollback,killall,full,hang,members
	$(GO) test ./test/chaos -run '^TestRandomFaults$$' -count=1 -v -timeout 0 -seed $(SEED) -minutes $(MINUTES) -wait 10s $(if $(FAULTS),-faults $(FAULTS))

TIMES ?= 50
.PHONY: chaos-killall
chaos-killall: build ## four real nodes under load, all killed at once, TIMES times
	$(GO) test ./test/chaos -run '^TestKillAll$$' -count=1 -v -timeout 0 -seed $(SEED) -times $(TIMES)

LIVES ?= 100
.PHONY: restores
restores: ## real nodes under load, all lost and restored from copies of different times, LIVES times
	$(GO) test ./test/restore -run '^TestCopies$$' -count=1 -v -timeout 0 -seed $(SEED) -lives $(LIVES)

.PHONY: bridges
bridges: ## 100,000 messages each way through each kind of bridge under faults, an hour's backlog, and the rate to Kafka
	$(GO) test ./test/bridges -count=1 -v -full -timeout 0

.PHONY: backup-figures
backup-figures: ## what clients feel while a backup of 1,000,000 retained messages and 100,000 sessions is written, as a table
	@$(GO) test ./test/restore -run '^TestFigures$$' -count=1 -v -figures -timeout 0 | grep -E '^ *(\||---|FAIL)|_test.go'

.PHONY: members-figures
members-figures: ## the pauses that subscribers see in 100 changes of members
	$(GO) test ./test/members -run '^TestSwitchesUnderLoad$$' -count=1 -v -switches 100 -timeout 0

.PHONY: api-figures
api-figures: ## what lists and pages cost with 100,000 clients, as a table
	@$(GO) test ./test/api -run '^TestFigures$$' -count=1 -v -figures -timeout 0 | grep -E '^ *(\||---|FAIL)|_test.go'

.PHONY: upgrade-soak
upgrade-soak: ## a cluster of the last release and this program, harmed for MINUTES by faults drawn from SEED, and then upgraded
	$(GO) test ./test/upgrade -run '^TestUpgrade$$' -count=1 -v -timeout 0 -seed $(SEED) -minutes $(MINUTES)

.PHONY: abuse
abuse: ## what a good client feels of attacks and large messages, and the memory of idle connections, as tables
	@$(GO) test ./test/abuse -run 'TestFigures|TestPayloads|TestIdleMemory' -count=1 -v -figures -timeout 0 | grep -E '^ *(\||---|FAIL)|_test.go'

.PHONY: sim-latency
sim-latency: ## how long ordering takes in simulated clusters of all sizes, as a table
	@$(GO) test ./internal/sim -run TestLatency -count=1 -v -latency -timeout 0 | grep -E '^(\||---|FAIL)'

.PHONY: check
check: ## formatting, vet, lint, import direction, the register of clauses, and that it builds for other systems and for 32 bits
	$(GO) vet ./...
	GOOS=darwin $(GO) vet ./cmd/... ./internal/...
	GOOS=windows $(GO) vet ./cmd/... ./internal/...
	GOARCH=386 $(GO) build ./...
	$(LINT) run ./...
	$(GO) test ./test/layers
	$(GO) test ./test/conformance -run '^TestRegister$$'
	$(GO) mod tidy -diff
	$(MAKE) vuln

# govulncheck's exit code is 3 if there are vulnerabilities, and another one if it cannot tell.
.PHONY: vuln
vuln: ## known vulnerabilities in what the daemon calls, where their database can be reached
	@GOBIN='$(CURDIR)/bin' $(GO) install golang.org/x/vuln/cmd/govulncheck@v1.1.4 && bin/govulncheck ./cmd/foxmq; \
	  case $$? in 0) ;; 3) exit 1 ;; *) echo 'vuln: not checked' ;; esac

.PHONY: fmt
fmt: ## format the whole tree
	$(LINT) fmt ./...

.PHONY: bench
bench: build ## throughput and latency beside Mosquitto, in one run
	bin/foxmq bench

# ARGS selects a part, such as ARGS='-rows light -rounds 1'. Only a whole run writes its tables into docs/performance.md.
SPEED = $(GO) test -C test/speed -timeout 0 -figures -foxmq '$(CURDIR)/bin/foxmq' $(ARGS)

.PHONY: bench-peers
bench-peers: build ## one and four nodes beside Mosquitto, Mochi and three NATS servers, in about 6 minutes
	CGO_ENABLED=0 $(GO) build -C test/speed/peers -trimpath -o '$(CURDIR)/bin/' ./mochi tool
	@$(SPEED) -run '^TestPeers$$'

.PHONY: bench-versions
bench-versions: build ## the workloads of `make bench` beside the last release, in about 4 minutes
	@$(SPEED) -run '^TestVersions$$'

.PHONY: bench-release
bench-release: build ## four nodes beside those of the last release: 40 ms apart, who comes first, silence; about 3 minutes
	@$(SPEED) -run '^TestRelease$$'

.PHONY: bench-sessions
bench-sessions: build ## lasting sessions with a million retained messages, asleep, and with 10 million deliveries; about 2 minutes
	@$(SPEED) -run '^TestSessions$$'

.PHONY: bench-fleet
bench-fleet: build ## how soon 15,000 devices are back after a restart, beside Mosquitto; about 2 minutes
	@$(SPEED) -run '^TestFleet$$'

.PHONY: profile
profile: ## where a message's time goes, stage by stage, in about a minute; the profiles go to bin/
	CGO_ENABLED=0 $(GO) build -trimpath -tags profile -o bin/foxmq-profile ./cmd/foxmq
	@$(SPEED) -run '^TestProfile$$' -foxmq '$(CURDIR)/bin/foxmq-profile'

.PHONY: bench-history
bench-history: ## 20 readers in 10 million messages while nodes are killed, and what they cost live subscribers; about an hour
	$(GO) test ./test/history -run 'TwentyReaders|LiveLatency' -full -count=1 -v -timeout 2h

.PHONY: bench-failover
bench-failover: build ## how long order pauses when one of four nodes is killed
	FOXMQ_FAILOVER=24 $(GO) test ./test/e2e -run TestKill -count=1 -v -timeout 1h | grep -E 'paused|^(---|ok|FAIL)'

.PHONY: image
image: ## the container image foxmq:latest
	CGO_ENABLED=0 GOOS=linux $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o bin/linux/foxmq ./cmd/foxmq
	$(GO) run -C packaging ./roots >bin/linux/ca-certificates.crt
	docker build -q -t foxmq:latest .

.PHONY: test-docker
test-docker: image ## four containers; each is stopped in turn while the others serve; then the pods of packaging/kubernetes.yaml
	sh test/docker/docker.sh
	cd packaging && $(GO) test -count=1 ./...

DIST ?= $(CURDIR)/dist
.PHONY: release
release: ## archives, .deb and .rpm packages with their sums, into DIST; of TARGETS, such as linux/amd64, or all
	@GO='$(GO)' VERSION='$(VERSION)' LDFLAGS='$(LDFLAGS)' DIST='$(DIST)' sh packaging/release.sh $(TARGETS)

.PHONY: test-install
test-install: ## the .deb on four empty Debian machines: installed, upgraded, removed
	sh test/install/debian.sh

.PHONY: help
help: ## this list
	@awk -F':.*## ' '/^[a-z-]+:.*## /{printf "%-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
