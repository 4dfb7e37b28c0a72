# The compiler flags of the Makefile, which includes this file.

# The compiler settings of deploy/build.sh, so that benchmarks measure what ships. The chaos program shares the compiled packages.
PGO ?= $(CURDIR)/tools/server.pgo
RELEASE_FLAGS = -trimpath -buildvcs=false -pgo="$(PGO)"

# `make run` and the tests share one set of compiled packages, and compile them as cheaply as possible: without a
# profile, with fewer garbage collections, without debug information or inlining, and without cgo, like the releases.
# LEAN=0 restores the last three, to reuse the packages that a plain `go test` has compiled.
# -trimpath lets clones and worktrees share them too.
# INLINED keeps inlining in the standard library, in the linters, and where a test counts allocations that depend on it.
INLINED := std golang.org/x/tools/... honnef.co/... supercluster/client/flags supercluster/dns
LEAN_FLAGS := -trimpath '-gcflags=all=-dwarf=false -l' $(foreach p,$(INLINED),-gcflags=$(p)=-dwarf=false)
# Many compilers and linkers run at once. Each uses the least CPU time with one thread, and if it collects garbage only at a limit.
LEAN_FLAGS += '-toolexec=env GOMAXPROCS=1 GOGC=off GOMEMLIMIT=1500MiB'
# gRPC's debug pages, which nothing serves, call methods by name. That makes the linker keep every method of every type.
LEAN_FLAGS += -tags=grpcnotrace

# These targets use the flags above.
TESTS := quick format-check vet analyze lean-build released demo cover fuzz chaos-bugs test test-integration test-all test-ui \
	test-clients test-clients-released test-programs test-kubernetes test-story test-gateway-api test-etcd test-etcd-differential test-consul
$(TESTS): PGO := off
$(TESTS): export GOGC := 400
ifneq ($(LEAN),0)
LEAN_GOFLAGS := $(shell go env GOFLAGS) $(LEAN_FLAGS)
$(TESTS): export CGO_ENABLED := 0
$(TESTS): export GOFLAGS := $(LEAN_GOFLAGS)
endif

.PHONY: lean-flags
lean-flags: # for .ci/run, in which the linters and tools share these packages too
	@echo "$(LEAN_FLAGS)"
