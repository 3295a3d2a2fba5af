# The program quantadb-operator.  Included by the top Makefile, and used alone by the operator's image.
# It is not part of "make", so that the extension does not need these libraries.
operator_sources = $(sort $(wildcard src/operator/*.c src/core/operator/*.c))
operator_modules = jansson yaml-0.1 libcurl libcrypto
PKG_CONFIG ?= pkg-config

.PHONY: operator
operator: build/bin/quantadb-operator

build/bin/quantadb-operator: $(operator_sources) $(wildcard src/operator/*.h src/core/operator/*.h)
	@$(PKG_CONFIG) --exists $(operator_modules) || \
		{ echo "the operator needs libjansson-dev, libyaml-dev, libcurl4-openssl-dev and libssl-dev" >&2; exit 1; }
	@mkdir -p $(@D)
	$(CC) -std=gnu2x -O2 -Wall -Wextra $(if $(filter 1,$(WERROR)),-Werror) -Wno-unused-parameter \
		-Wno-missing-field-initializers -fstack-protector-strong -D_GNU_SOURCE -Isrc $(COPT) -o $@ $(operator_sources) \
		$$($(PKG_CONFIG) --cflags --libs $(operator_modules))
