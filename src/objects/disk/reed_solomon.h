// Reed-Solomon over GF(2^8), with the polynomial and the Cauchy matrix of ISA-L. That library does
// the work if the system has it. Without it the bytes are the same, so no machine is unable to read.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

namespace cairn::objects {

// With these factors, the k different fragments `given` add up to the fragment `wanted`.
std::vector<uint8_t> FactorsFor(uint32_t wanted, std::span<const uint32_t> given);

// Each of `inputs` is as long as `sum`.
void SumProducts(std::span<const uint8_t> factors, std::span<const char* const> inputs,
                 std::span<char> sum);
void SumProductsPortably(std::span<const uint8_t> factors, std::span<const char* const> inputs,
                         std::span<char> sum);

}  // namespace cairn::objects
