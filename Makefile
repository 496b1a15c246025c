# Shortcuts for everyday work. The checks themselves are defined in .ci/run.

GO ?= go
# Narrow a test run: make test PKG=./fsm/... TESTFLAGS='-run Claim'
PKG ?= ./...
TESTFLAGS ?=

.PHONY: build test test-slow lint ci

# Build the binary as dist/treenode, with profile-guided optimization.
build:
	$(GO) build -pgo=cmd/treenode/release.pgo -o dist/treenode ./cmd/treenode

# Run the quick tests of the main module.
test:
	$(GO) test $(TESTFLAGS) $(PKG)

# Run the slow tests too.
test-slow:
	TEST_SLOW=1 $(GO) test $(TESTFLAGS) $(PKG)

# Run the static checks. A check whose tool is missing is skipped; ".ci/run tools" installs them.
lint:
	.ci/run gofmt vet shell api lint
	TEST_SLOW=1 $(GO) test ./scripts/lint

# Run the checks that CI runs for every change. Some steps need root or Docker.
ci:
	.ci/run
