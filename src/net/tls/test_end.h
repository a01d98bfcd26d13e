// For tests of streams.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/env/network.h"

namespace cairn::tls {

// One end of a connection. Records its events, and sends `to_send` as the network takes it.
struct End final : env::StreamHandler {
  std::unique_ptr<env::Stream> stream;
  std::string to_send;
  size_t sent = 0;
  std::string data;
  bool connected = false;
  bool closed = false;
  Status why;

  void OnConnected() override { connected = true; }
  void OnData(std::string_view bytes) override { data += bytes; }
  void OnWritable() override { Send(); }
  void OnClosed(const Status& status) override {
    EXPECT_FALSE(closed) << "OnClosed is the last event, and comes once";
    closed = true;
    why = status;
  }

  void Begin(std::unique_ptr<env::Stream> s) {
    stream = std::move(s);
    stream->Start(this);
  }
  // In pieces of many sizes.
  void Send() {
    while (sent < to_send.size()) {
      std::vector<std::string_view> pieces;
      std::string_view rest = std::string_view(to_send).substr(sent);
      for (size_t size = 1; !rest.empty() && size < (1 << 20); size = size * 3 + 1) {
        pieces.push_back(rest.substr(0, size));
        rest.remove_prefix(pieces.back().size());
      }
      size_t wanted = 0;
      for (const std::string_view piece : pieces) wanted += piece.size();
      const size_t taken = stream->Write(pieces);
      sent += taken;
      if (taken < wanted) return;
    }
  }
};

inline std::string Noise(size_t size) {
  std::string noise(size, '\0');
  uint32_t state = 1;
  for (char& c : noise) c = static_cast<char>((state = state * 1664525 + 1013904223) >> 24);
  return noise;
}

}  // namespace cairn::tls
