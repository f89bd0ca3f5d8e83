# FoxMQ's commands; `make help` lists them.

GO      ?= go
LINT    := $(GO) run -modfile=tools/go.mod github.com/golangci/golangci-lint/v2/cmd/golangci-lint
SUITES  := $(GO) run ./test/suites
FOXMQ   := bin/foxmq$(shell $(GO) env GOEXE)
VERSION := $(shell sh packaging/version.sh)
LDFLAGS := -s -w -X main.version=$(VERSION)
SEED    ?= 1
MINUTES ?= 60

export GO

# The compiler needs a fifth less time without data for a debugger, which the linker drops anyway.
COMPILER := -gcflags=all=-dwarf=false

CHECKS := check-lint check-linux check-darwin check-windows check-packaging check-layers check-modules check-api check-scripts

# With equal settings, the daemon, the checks and the tests share what has been compiled.
# Tools start with `go run`, because `go tool` ignores these flags.
SHARING := build $(CHECKS) vuln fmt test test-system test-soaks image manifest test-compose test-packaging
$(SHARING): export CGO_ENABLED := 0
$(SHARING) test-race: export GOFLAGS := $(COMPILER) $(shell $(GO) env GOFLAGS) -trimpath

# Property tests draw the same cases in every run, except in test-soaks.
test test-system test-race: export RAPID_SEED = $(SEED)

# Makes all targets that follow, even if one fails.
EACH = $(MAKE) --keep-going --no-print-directory

.DEFAULT_GOAL := build
.PHONY: build dev test test-system check fmt help bench abuse test-race test-arm test-long fuzz vuln chaos chaos-killall restores upgrade-soak \
	compare lives lives-bugs sim sim-watch sim-latency soak steer image manifest release test-docker test-memory test-install \
	$(CHECKS) vet-tool test-compose test-packaging test-soaks trust-bugs

##@ Every day

build: ## the daemon, into bin/
	$(GO) build -ldflags "$(LDFLAGS)" -o $(FOXMQ) ./cmd/foxmq

dev: build ## a four-node cluster on loopback, until Ctrl-C
	"$(FOXMQ)" dev

test: ## the quick tests, which need only Go; ARGS go to go test
	$(SUITES) quick $(ARGS)
	@echo "Left to make test-system: most seeds, faults, upgrades, bridges, pages, and all that needs other programs."

test-system: build ## what `make test` leaves out, with real servers and clients where they are installed
	$(SUITES) system $(ARGS); status=$$?; sh test/guard/missing.sh; exit $$status

check: ## formatting, lint, vet for three systems and for 32 bits, the order of imports, the released APIs
	+@$(EACH) $(CHECKS) vuln

# The analyzers spend much of their time collecting garbage.
$(CHECKS): export GOGC := 400
$(CHECKS): export GOMEMLIMIT := 6GiB

vet-tool:
	$(GO) build -C tools -o ../bin/tools/ ./vet

check-lint:
	$(LINT) run ./...

# The linter vets for this machine, and without the tag.
check-linux: vet-tool
	GOOS=linux GOARCH=386 GOFLAGS=-tags=mutations bin/tools/vet ./...

# The daemon and the tests of `make test`.
check-darwin check-windows: vet-tool
	tested=$$($(SUITES) list quick) && GOOS=$(@:check-%=%) bin/tools/vet ./cmd/... ./internal/... $$tested

check-packaging: vet-tool
	cd packaging && ../bin/tools/vet ./...

check-layers:
	$(GO) test -vet=off -count=1 ./test/layers

check-modules:
	$(GO) mod tidy -diff

check-api:
	sh test/guard/api.sh

check-scripts:
	sh test/guard/scripts.sh

fmt: ## format the whole tree
	$(LINT) fmt ./...

help: ## this list
	@awk -F':.*## ' '/^##@/{printf "\n%s\n", substr($$0, 5)} /^[a-z-]+:.*## /{printf "  %-14s %s\n", $$1, $$2}' Makefile

##@ Measuring

bench: build ## throughput and latency beside Mosquitto; OF=list names what else it measures, and ARGS go to the measurement
	@sh test/speed/bench.sh '$(OF)' $(ARGS)

abuse: ## what a good client feels of attacks and large messages, and the memory of idle connections
	@sh test/speed/bench.sh abuse

##@ Deeper tests

# By default, each program under the race detector sleeps for a second before it exits.
test-race: ## the short tests of every concurrent package under the race detector; ARGS=-short=false runs all their tests
	CGO_ENABLED=1 GORACE="atexit_sleep_ms=0 $$GORACE" $(SUITES) race $(ARGS)

test-arm: ## under qemu-user: the recorded streams on 64-bit and 32-bit ARM, and a cluster that mixes architectures
	@sh test/arm.sh

test-long: ## all tests at their greatest depth: every fault in real time, soaks, many more seeds, a minute of every fuzzer
	+@$(EACH) test-soaks fuzz

test-soaks: build
	$(GO) mod download
	FOXMQ_LONG=1 $(SUITES) long $(ARGS)

FUZZTIME ?= 60s
fuzz: ## each fuzz target for FUZZTIME
	@sh test/fuzz.sh $(FUZZTIME)

# govulncheck's exit code is 3 if there are vulnerabilities, and another one if it cannot tell.
vuln: ## known vulnerabilities in what the daemon calls, where their database can be reached
	@GOBIN='$(CURDIR)/bin' $(GO) install golang.org/x/vuln/cmd/govulncheck@v1.11.0 && bin/govulncheck ./cmd/foxmq; \
	  case $$? in 0) ;; 3) exit 1 ;; *) echo 'vuln: not checked' ;; esac

##@ Real nodes under faults, drawn from SEED

chaos: build ## four nodes for MINUTES, with all faults or FAULTS=kill,freeze,cut,wipe,rollback,killall,full,hang,members
	$(GO) test ./test/chaos -run '^TestRandomFaults$$' -count=1 -v -timeout 0 -seed $(SEED) -minutes $(MINUTES) -wait 10s $(if $(FAULTS),-faults $(FAULTS))

TIMES ?= 50
chaos-killall: build ## four nodes under load, all killed at once, TIMES times
	$(GO) test ./test/chaos -run '^TestKillAll$$' -count=1 -v -timeout 0 -seed $(SEED) -times $(TIMES)

lives: ## whole servers in virtual time for MINUTES; ARGS='-storm members' chooses, ARGS=-same repeats SEED
	$(GO) test ./test/lives -run '^TestLives$$' -count=1 -v -timeout 0 -seed $(SEED) -minutes $(MINUTES) $(ARGS)

lives-bugs: ## lives from SEED on must find each planted bug within 10 minutes; BUG=keeps chooses by name
	$(GO) test ./test/lives -run '^TestBugsAreFound$$/($(BUG))' -count=1 -v -timeout 0 -bugs -seed $(SEED) $(ARGS)

trust-bugs: ## the named tests must find each bug that is planted in the checks of trust.toml; BUG=wills chooses by name
	$(GO) test ./test/lives -run '^TestTrustBugsAreFound$$/($(BUG))' -count=1 -v -timeout 0 -bugs

compare: ## random scripts against FoxMQ and Mosquitto, or a release as in WITH=0.5.0, for MINUTES; PROGRAM=path tests another foxmq
	$(GO) test ./test/compare -run '^TestRandomScriptsMatch$(if $(WITH),Releases,Mosquitto)$$' -count=1 -v -timeout 0 \
	  -seed $(SEED) -minutes $(MINUTES) -seeds 400 -clustered 200 -with '$(WITH)' -foxmq '$(abspath $(PROGRAM))' $(ARGS)

LIVES ?= 100
restores: ## all nodes lost and restored from copies of different times, LIVES times
	$(GO) test ./test/restore -run '^TestCopies$$' -count=1 -v -timeout 0 -seed $(SEED) -lives $(LIVES)

upgrade-soak: ## nodes of a release beside today's for MINUTES, and then the upgrade
	$(GO) test ./test/upgrade -run '^TestUpgrade$$' -count=1 -v -timeout 0 -seed $(SEED) -minutes $(MINUTES)

##@ Simulated clusters

SEEDS ?= 1000
sim: ## SEEDS clusters, of N members and of KIND if these are set
	$(GO) run ./test/sim/simulate -seed $(SEED) -seeds $(SEEDS) $(if $(N),-members $(N)) $(if $(KIND),-kind '$(KIND)')

sim-watch: ## the run of SEED, or of the line REPLAY that a failure printed, step by step
	$(GO) run ./test/sim/simulate -watch $(if $(REPLAY),-replay '$(REPLAY)',-seed $(SEED)) $(if $(SVG),-svg $(SVG))

sim-latency: ## how long ordering takes in clusters of all sizes
	@sh test/speed/bench.sh sim-latency

soak: ## clusters of every kind for MINUTES; the table goes to bin/soak.md
	@mkdir -p bin
	$(GO) run ./test/sim/simulate -seed $(SEED) -minutes $(MINUTES) -out bin/soak.md $(if $(KIND),-kind '$(KIND)')

steer: ## a search for few judges and long elections among N members, for MINUTES; ARGS=-plant gives it a stop to find
	$(GO) test -tags mutations ./internal/consensus/reference -run '^TestSteerLong$$' -count=1 -v -timeout 0 -cpu 1 \
	  -members $(or $(N),4) -seed $(SEED) -minutes $(MINUTES) $(ARGS)

##@ Packages

RELEASE = $(firstword $(subst +, ,$(VERSION)))

# The local Go stands in for the Dockerfile's first stage, so no image is pulled.
image: ## the container image foxmq:latest, also tagged with the release's number
	VERSION='$(VERSION)' $(GO) run -C packaging ./image ../bin/linux
	sed -e '/^FROM scratch/,$$!d' -e 's|--from=build /out/||' Dockerfile >bin/linux/Dockerfile
	docker build -q --build-arg VERSION='$(VERSION)' -t foxmq:latest -t foxmq:$(RELEASE) bin/linux

manifest: ## the release's number in the chart and Docker's files, and packaging/kubernetes.yaml from the chart
	cd packaging && $(GO) test -count=1 -timeout 30m -run '^TestThe(Version|Manifest)IsCurrent$$' . -update

DIST ?= $(CURDIR)/dist
release: ## archives, .deb and .rpm packages with their sums, into DIST; of TARGETS, such as linux/amd64, or all
	@VERSION='$(VERSION)' LDFLAGS='$(LDFLAGS)' DIST='$(DIST)' sh packaging/release.sh $(TARGETS)

test-docker: image ## Compose from a clean clone, each node stopped in turn; then the Helm chart, its pods, and the packages
	+@$(EACH) -j1 test-compose test-packaging

test-compose:
	sh test/docker/docker.sh

test-packaging:
	cd packaging && $(GO) test -vet=off -count=1 -timeout 30m ./...

test-memory: image ## four containers of 512 MB, filled in each way, killed, restarted and emptied
	$(GO) test -vet=off -count=1 -timeout 60m -v ./test/docker -image foxmq:latest

test-install: ## go get and go install of this commit; the .deb on empty Debian machines: installed, removed, upgraded from 0.6.0
	$(GO) mod download
	$(GO) test -vet=off -count=1 -timeout 20m ./test/outside
	sh test/install/debian.sh
