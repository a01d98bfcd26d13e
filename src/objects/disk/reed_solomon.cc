#include "src/objects/disk/reed_solomon.h"

#include <dlfcn.h>

#include <algorithm>
#include <array>
#include <utility>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/objects/stripe.h"

namespace cairn::objects {
namespace {

struct GaloisField {
  constexpr GaloisField() {
    for (uint32_t i = 0, power = 1; i < 255; ++i) {
      powers[i] = static_cast<uint8_t>(power);
      logarithms[power] = static_cast<uint8_t>(i);
      power = power << 1 ^ (power >= 128 ? 0x11d : 0);
    }
  }
  uint8_t Times(uint8_t a, uint8_t b) const {
    return a == 0 || b == 0 ? 0 : powers[(logarithms[a] + logarithms[b]) % 255];
  }
  uint8_t Inverse(uint32_t a) const { return powers[(255 - logarithms[a]) % 255]; }

  std::array<uint8_t, 256> powers{}, logarithms{};
};
constexpr GaloisField kGalois;

struct Isal {
  void (*init_tables)(int inputs, int outputs, const uint8_t* factors, uint8_t* tables) = nullptr;
  void (*encode_data)(int bytes, int inputs, int outputs, const uint8_t* tables,
                      const char* const* from, char** to) = nullptr;
};

Isal LoadIsal() {
  if (void* library = ::dlopen("libisal.so.2", RTLD_NOW)) {
    const Isal isal{
        reinterpret_cast<decltype(Isal::init_tables)>(::dlsym(library, "ec_init_tables")),
        reinterpret_cast<decltype(Isal::encode_data)>(::dlsym(library, "ec_encode_data"))};
    if (isal.init_tables != nullptr && isal.encode_data != nullptr) return isal;
  }
  log::Warn("erasure coding is slow without ISA-L; install the package libisal2, and start again");
  return {};
}

}  // namespace

// One equation for each fragment of data, solved by Gauss-Jordan elimination.
std::vector<uint8_t> FactorsFor(uint32_t wanted, std::span<const uint32_t> given) {
  const size_t k = given.size();
  std::array<std::array<uint8_t, kMaxDataFragments + 1>, kMaxDataFragments> rows{};
  CHECK_LE(k, rows.size());
  for (uint32_t data = 0; data < k; ++data) {
    for (size_t i = 0; i <= k; ++i) {
      const uint32_t index = i < k ? given[i] : wanted;
      rows[data][i] = index >= k ? kGalois.Inverse(index ^ data) : index == data ? 1 : 0;
    }
  }
  for (size_t i = 0; i < k; ++i) {
    for (size_t below = i + 1; below < k && rows[i][i] == 0; ++below)
      std::swap(rows[i], rows[below]);
    CHECK(rows[i][i] != 0, "a fragment is given twice");
    const uint8_t inverse = kGalois.Inverse(rows[i][i]);
    for (uint8_t& cell : rows[i]) cell = kGalois.Times(cell, inverse);
    for (size_t other = 0; other < k; ++other) {
      const uint8_t factor = other == i ? 0 : rows[other][i];
      for (size_t j = 0; j <= k; ++j) rows[other][j] ^= kGalois.Times(factor, rows[i][j]);
    }
  }
  std::vector<uint8_t> factors(k);
  for (size_t i = 0; i < k; ++i) factors[i] = rows[i][k];
  return factors;
}

void SumProducts(std::span<const uint8_t> factors, std::span<const char* const> inputs,
                 std::span<char> sum) {
  static const Isal isal = LoadIsal();
  if (isal.encode_data == nullptr) return SumProductsPortably(factors, inputs, sum);
  alignas(64) std::array<uint8_t, 32 * kMaxDataFragments> tables{};
  const auto k = static_cast<int>(factors.size());
  char* to = sum.data();
  isal.init_tables(k, 1, factors.data(), tables.data());
  isal.encode_data(static_cast<int>(sum.size()), k, 1, tables.data(), inputs.data(), &to);
}

void SumProductsPortably(std::span<const uint8_t> factors, std::span<const char* const> inputs,
                         std::span<char> sum) {
  std::ranges::fill(sum, 0);
  for (size_t i = 0; i < factors.size(); ++i) {
    std::array<uint8_t, 256> products{};
    for (size_t n = 0; n < products.size(); ++n)
      products[n] = kGalois.Times(factors[i], static_cast<uint8_t>(n));
    const char* from = inputs[i];
    for (char& to : sum) to = static_cast<char>(to ^ products[static_cast<uint8_t>(*from++)]);
  }
}

}  // namespace cairn::objects
