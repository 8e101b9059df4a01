# The DNS responder, its tests and its fuzzer under sanitizers: make -f native/dns/tests.mk (from the project's root).
OUT := native/build/tests/dns
CXX := clang++
SANITIZE := -fsanitize=address,undefined -fno-sanitize=vptr -fno-sanitize-recover=all
CXXFLAGS := -std=c++2b -O1 -g1 -Wall -Wextra -Werror -fno-exceptions -fno-rtti -Inative -MMD -MP \
	-D_GLIBCXX_ASSERTIONS -fsanitize=fuzzer-no-link $(SANITIZE)

SOURCES := $(wildcard native/dns/*.cc)
PARSERS := $(addprefix native/dns/,message.cc cache.cc rules.cc zone.cc)

.PHONY: all
all: $(OUT)/balsa-dns $(OUT)/cache_test $(OUT)/message_fuzz

$(OUT)/balsa-dns: $(OUT)/server.unit.o $(OUT)/parsers.unit.o
	$(CXX) $(SANITIZE) -o $@ $^

$(OUT)/cache_test: $(OUT)/cache_test.o $(OUT)/parsers.unit.o
	$(CXX) $(SANITIZE) -o $@ $^

$(OUT)/message_fuzz: $(OUT)/message_fuzz.o $(OUT)/parsers.unit.o
	$(CXX) -fsanitize=fuzzer $(SANITIZE) -o $@ $^

# Each is one translation unit, so that the standard headers are parsed once.
$(OUT)/parsers.unit.o: UNIT := $(PARSERS)
$(OUT)/server.unit.o: UNIT := $(filter-out %_test.cc %_fuzz.cc $(PARSERS),$(SOURCES))
$(OUT)/parsers.unit.o $(OUT)/server.unit.o: $(SOURCES)
	@mkdir -p $(dir $@)
	$(CXX) $(CXXFLAGS) $(addprefix -include ,$(UNIT)) -x c++ -c -o $@ /dev/null

$(OUT)/%.o: native/dns/%.cc
	@mkdir -p $(dir $@)
	$(CXX) $(CXXFLAGS) -c -o $@ $<

-include $(wildcard $(OUT)/*.d)
