// The hash that etcd's tools expect behind a database.
#pragma once

#include <openssl/evp.h>

#include <memory>
#include <string>
#include <string_view>

#include "src/base/check.h"

namespace cairn::etcd::backup {

class Sha256 {
 public:
  Sha256() { CHECK(EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr) == 1); }
  void Add(std::string_view bytes) {
    CHECK(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1);
  }
  std::string End() {
    std::string digest(EVP_MD_size(EVP_sha256()), '\0');
    auto* const to = reinterpret_cast<unsigned char*>(digest.data());
    CHECK(EVP_DigestFinal_ex(context_.get(), to, nullptr) == 1);
    return digest;
  }

 private:
  struct Free {
    void operator()(EVP_MD_CTX* context) const { EVP_MD_CTX_free(context); }
  };
  const std::unique_ptr<EVP_MD_CTX, Free> context_{EVP_MD_CTX_new()};
};

}  // namespace cairn::etcd::backup
