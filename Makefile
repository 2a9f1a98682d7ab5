# Everything that is done with this repository. Each target installs and builds what it needs first, and nothing twice.
SHELL := /bin/bash
TASK := node tools/tasks/main.mjs
SERVE := node packages/server/dist/programs/quorate.js serve

.PHONY: help cluster run-test test test-all test-rest test-nodes test-windows test-guest test-kubelet test-alerts test-vendure test-frameworks test-kubernetes clients coverage check reference format build build-programs package image freeze simulate failover calls bench bench-etcd bench-jobs bench-features mutants clean

help: ## show this list
	@grep -hE '^[a-z0-9%-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/%:/N:/; s/^([^:]+):.*## /  make \1\t/' | expand -t 20

cluster: ## start three members on this machine; Ctrl-C stops them
	@exec $(TASK) start

run%: build-programs ## start the member of the file .envN: run1 bootstraps the cluster, and run2, run3 and so on join it
	@exec $(SERVE) --env-file .env$*

run-test: test ## the same as `make test`

test: ## run the quick tests, which need no other program; TEST_FILES='wal http' runs those files instead
	@$(TASK) test $(TEST_FILES)

test-all: test check ## `make test`, `make check`, then `make test-rest`
	@$(MAKE) --no-print-directory test-rest

test-rest: build ## install etcd and other programs into .tools/, and run the slow tests, which `make test` leaves out
	@sh tools/install-test-tools.sh
	@node tools/dist/run-tests.js --slow --costs

NODES := 20 22 26
test-nodes: build ## the quick tests and those that touch Node's internals, on the newest release of other versions; NODES='20 22 26'
	@sh tools/install-test-tools.sh node $(NODES)
	@for major in $(NODES); do bin="$(CURDIR)/.tools/node-$$major/bin"; \
	  "$$bin/node" --version && PATH="$$bin:$$PATH" "$$bin/node" tools/dist/run-tests.js --each-node || exit; done

test-windows: build ## the installed package and the portable tests with the Windows build of Node.js; needs Wine
	@node tools/dist/windows/main.js $(TEST_FILES)

test-kubernetes: build ## move Kubernetes' API server from etcd to Quorate and back; needs micromamba and Go
	@sh tools/install-test-tools.sh kubernetes
	@CI=true FEWER_ROUNDS=false node tools/dist/run-tests.js --verbose test/kubeadm/

test-guest: build package ## run the unit, the images and power cuts in an emulated Debian; needs QEMU and root; PARTS='unit containers power-cuts'
	@node packages/system-tests/dist/test/guest/bin.js $(PARTS)

test-kubelet: build package ## run the Helm chart on an emulated node; needs QEMU and root; PARTS='failures scaling password restore force upgrade'
	@sh tools/install-test-tools.sh kubelet
	@node packages/system-tests/dist/test/guest/kubelet/bin.js $(PARTS)

test-alerts: build ## break two clusters under a real Prometheus and Alertmanager, and cure them by the manual; needs Linux
	@sh tools/install-test-tools.sh prometheus
	@node --test-reporter=spec packages/system-tests/dist/test/alerts/drill.js

test-vendure: build package ## fail members and workers under Vendure, a shop with its jobs and cache in Quorate; needs micromamba
	@sh tools/install-test-tools.sh vendure
	@[ -x .tools/node-24/bin/node ] || sh tools/install-test-tools.sh node 24
	@.tools/node-24/bin/node --test-reporter=spec packages/system-tests/dist/test/vendure/drill.js

test-frameworks: build ## build, run and edit the projects in examples/frameworks with the newest release of each framework
	@[ -x .tools/node-24/bin/node ] || sh tools/install-test-tools.sh node 24
	@PATH="$(CURDIR)/.tools/node-24/bin:$$PATH" node --test-reporter=spec packages/system-tests/dist/test/frameworks/drill.js

clients: build ## etcd's clients for Go, Java and Python with certificates and passwords; needs these languages
	@node tools/dist/run-tests.js foreign/clients

coverage: build ## measure which lines the quick tests run, or those of TEST_FILES, and write coverage/index.html
	@node_modules/.bin/c8 node tools/dist/run-tests.js $(TEST_FILES)
	@echo "the report is in coverage/index.html"

check: ## formatting, lint and the repository's own rules
	@$(TASK) check

reference: build ## generate the references in docs/ and the API report from the code
	@node tools/dist/reference/main.js

format: ## format every file
	@$(TASK) format

build: ## install all libraries, compile, check the types and bundle; an editor then finds all types
	@$(TASK) build

build-programs:
	@$(TASK) build-programs

package: ## make the archive that `npm install` takes, and print its path
	@$(TASK) package

image: build ## make both container images without a container engine, and print their paths; NODE=path names the Node.js in them
	@$(or $(NODE),node) tools/dist/image.js

freeze: build ## keep this release's programs, data and chart for the tests of later releases
	@node tools/dist/freeze/main.js

simulate: build ## run clusters under virtual time and faults, from a fresh seed, for a minute; failures print how to replay them
	@node packages/simulator/dist/src/bin.js --seed $$(date +%s) --minutes 1

failover: build ## fail a member under every kind of program, in about 10 minutes; CELLS='balancer frozen', SECURE=1, HAPROXY=1
	@node tools/dist/failover.js

calls: build ## call every public function 100,000 times with every kind of value, while members are killed; SEED=n repeats a run
	@node packages/system-tests/dist/test/every-call/bin.js $(if $(SEED),--seed $(SEED))

bench: build ## measure the key API (POST /key, GET /key/...), also beside etcd's JSON gateway; WRITE=1 updates the benchmarks page
	@node bench/dist/key-api.js $(if $(WRITE),--write)

bench-etcd: build ## measure Quorate beside etcd, in about 25 minutes; WRITE=1 updates the README and the benchmarks page
	@node bench/dist/etcd/main.js $(if $(WRITE),--write)

bench-jobs: build ## measure the client and the recipes beside Redis, in about 20 minutes; WRITE=1 updates the benchmarks page
	@sh tools/install-test-tools.sh redis
	@node bench/dist/jobs/main.js $(if $(WRITE),--write)
	@node bench/dist/jobs/failover.js $(if $(WRITE),--write)

bench-features: build ## find slow corners: time every feature at two sizes, in about 15 minutes
	@sh tools/install-test-tools.sh redis
	@$(if $(ETCD),true,sh tools/install-test-tools.sh benchmarks)
	@node bench/dist/features/main.js

mutants: build ## plant bugs in copies of the code, check that each is still found, and write the table
	@node packages/simulator/dist/mutants/bin.js --jobs 2 --replay packages/simulator/mutants/results.md --write packages/simulator/mutants/results.md --totals docs/internals/mutants.md

clean: ## remove what was built and installed, and the members' data
	rm -rf node_modules .build .tools dist archives coverage packages/*/dist packages/*/node_modules packages/proto/src/*/*.generated.ts tools/dist tools/site/dist tools/*/node_modules bench/dist bench/results
	rm -rf node[0-9] node[0-9][0-9] *.rescued-*.db
