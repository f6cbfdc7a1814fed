# Tests of what we ship: the archives (deploy/build/dist.mk), on an amd64 machine, and the profile-guided server.

# The oldest supported system, from conda-forge: RHEL 9's glibc and libcurl. This libcurl has another OpenSSL than ours.
OLD_amd64 := sysroot_linux-64=2.34 libcurl=7.76.1 'openssl=1.1.*' 'sqlite>=3.40'
OLD_arm64 := sysroot_linux-aarch64=2.34
build/dist-%/old-system/installed: tests/dist/dist.mk
	@command -v micromamba >/dev/null || { echo "this test needs micromamba, to fetch glibc 2.34 from conda-forge" >&2; exit 1; }
	@rm -rf $(@D)
	$(call say,GET,$(@D))micromamba create -y -q -p $(CURDIR)/$(@D) --override-channels -c conda-forge $(OLD_$*)
	@touch $@

PACKAGES_DIST := python3-pytest curl sqlite3 openssl age haproxy keepalived wget iproute2 systemd
DIST_TESTED := amd64 $(if $(filter command-line-amd64,$(subst $() ,-,$(origin ARCH))-$(ARCH)),,arm64)
test-dist: $(DIST_TESTED:%=build/dist-%/old-system/installed) ## test the archives with glibc 2.34 (ARCH=amd64 leaves out arm64; T=name)
	@bash deploy/build/install-packages $(PACKAGES) $(PACKAGES_DIST) $(if $(filter arm64,$(DIST_TESTED)),qemu-user-static)
	+@for arch in $(DIST_TESTED); do $(MAKE) --no-print-directory dist ARCH=$$arch || exit; done
	+@$(MAKE) --no-print-directory -j$$(nproc) all rqlite-run-bundle
	@DIST_VERSION=$(VERSION) /usr/bin/python3 -m pytest -q -k '$(T)' tests/dist/test_archive.py tests/dist/test_source_archive.py tests/dist/test_tutorial.py tests/dist/test_compose.py \
	    $(if $(filter arm64,$(DIST_TESTED)),tests/dist/test_arm64.py)

test-dist-kernel: build/dist-arm64/old-system/installed ## take --pages through a takeover on an emulated arm64 kernel
	@bash deploy/build/install-packages $(PACKAGES) qemu-system-arm cpio
	+@$(MAKE) --no-print-directory dist-binary ARCH=arm64
	@bash tests/dist/arm64-kernel $(DIST)/rqlited-$(VERSION)-linux-arm64.tar.gz $(<D)

test-pgo-golden: pgo ## run the golden cases against the profile-guided server (T=name)
	@RQLITED=$(CURDIR)/$(PGO_SERVER) T="$(T)" bash tests/lib/run-golden

.PHONY: test-dist test-dist-kernel test-pgo-golden
