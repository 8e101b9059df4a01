# The store's native tests, its fuzzers and an addon for tests: make -f native/store/tests.mk VARIANT=plain|asan|tsan (from the project's root).
VARIANT ?= plain
OUT := native/build/tests/$(VARIANT)
CXX := clang++
FLAGS_plain :=
# The fuzzers are made of the same objects.
FLAGS_asan := -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize=vptr -fno-sanitize-recover=all -fno-omit-frame-pointer
FLAGS_tsan := -fsanitize=thread
CXXFLAGS := -std=c++2b -O1 -g1 -Wall -Wextra -Werror -fno-exceptions -fno-rtti -fPIC -Inative -MMD -MP $(FLAGS_$(VARIANT))

BINDINGS := native/store/addon.cc $(filter-out %_test.cc,$(wildcard native/store/binding_*.cc))
SOURCES := $(filter-out %_test.cc %_fuzz.cc $(BINDINGS),$(wildcard native/store/*.cc native/watch/*.cc))
TESTS := $(wildcard native/store/*_test.cc native/watch/*_test.cc)
FUZZERS := $(wildcard native/store/*_fuzz.cc)
object = $(patsubst native/%.cc,$(OUT)/%.o,$(1))

.PHONY: all
all: $(OUT)/store_test
ifeq ($(VARIANT),asan)
all: $(patsubst native/store/%.cc,$(OUT)/%,$(FUZZERS))
endif

$(OUT)/store_test: $(OUT)/sources.o $(OUT)/tests.o
	$(CXX) $(FLAGS_$(VARIANT)) -o $@ $^ -lrocksdb -labsl_raw_logging_internal -lpthread

$(OUT)/%_fuzz: $(OUT)/store/%_fuzz.o $(OUT)/sources.o
	$(CXX) -fsanitize=fuzzer,address,undefined -o $@ $^ -lrocksdb -labsl_raw_logging_internal -lpthread

# NODE_HEADERS is the directory of node_api.h. Node needs the sanitizer's shared library in LD_PRELOAD.
$(call object,$(BINDINGS)): CXXFLAGS += -isystem$(NODE_HEADERS) -isystemnode_modules/node-addon-api -DNAPI_VERSION=9 -DNAPI_DISABLE_CPP_EXCEPTIONS
$(OUT)/store.node: $(OUT)/sources.o $(call object,$(BINDINGS))
	$(CXX) -shared -o $@ $^ -lrocksdb -labsl_raw_logging_internal -lcrypt -lpthread

# Each is one translation unit, so that the standard headers are parsed and instantiated once.
$(OUT)/sources.o: UNIT := $(SOURCES)
$(OUT)/tests.o: UNIT := $(TESTS)
$(OUT)/sources.o $(OUT)/tests.o: $(SOURCES) $(TESTS)
	@mkdir -p $(dir $@)
	$(CXX) $(CXXFLAGS) $(addprefix -include ,$(UNIT)) -x c++ -c -o $@ /dev/null

$(OUT)/%.o: native/%.cc
	@mkdir -p $(dir $@)
	$(CXX) $(CXXFLAGS) -c -o $@ $<

.SECONDARY:
-include $(patsubst %.o,%.d,$(OUT)/sources.o $(OUT)/tests.o $(call object,$(BINDINGS) $(FUZZERS)))
