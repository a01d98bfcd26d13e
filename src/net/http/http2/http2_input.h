// Http2Input: the memory for the request bodies of one connection. It charges the budget, and opens
// a stream's window only as far as there is room. It ends no calls; its callers do that.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "src/net/http/connection.h"
#include "src/net/http/http2/http2_stream.h"
#include "src/net/http/http2/http2_wire.h"

namespace cairn::http {

class Http2Input {
 public:
  Http2Input(Connection& connection, Http2Wire& wire)
      : connection_(connection), server_(connection.server()), wire_(wire) {}

  // Raises the stream's charge to `size` bytes. False if the budget does not allow it.
  bool Charge(Http2Stream& stream, size_t size);
  // Reserves the memory for a unary request of `size` bytes, or makes it wait for admission.
  Status Reserve(Http2Stream& stream, size_t size);
  // Admits a request that waits. False if the connection has no memory for it now.
  bool LetIn(Http2Stream& stream);
  // Appends bytes that are already charged to stream.in.bytes.
  void Append(Http2Stream& stream, std::string_view bytes);
  // Empties stream.in.bytes and shows the bytes to `use`, which may end the call.
  template <class Use>
  void Take(Http2Stream& stream, Use use) {
    const std::string bytes = std::exchange(stream.in.bytes, {});
    --partial_streams_;
    const size_t charge = std::exchange(stream.in.charge, 0);
    use(std::string_view(bytes));
    connection_.Release(charge);
  }
  // Frees everything that the stream's body holds.
  void Drop(Http2Stream& stream);

  // ---- An upload keeps no bytes here. It is charged for those that its maker has not consumed.
  void StartUpload(Http2Stream& stream);
  void Consume(Http2Stream& stream, size_t bytes);
  void StopUploading(Http2Stream& stream);

  // Whether any request is in the middle of a message or an upload.
  bool any_partial() const { return partial_streams_ > 0; }
  // Whether the client could go on with such a request, but has not done so for too long.
  bool Stalled(const Http2Stream& stream, env::Time now) const;
  // Whether the call cannot go on until its client sends more.
  static bool Awaited(const Http2Stream& stream);

 private:
  // Reserves the memory for a large request. False if the connection has none.
  bool TakeRoom(Http2Stream& stream, size_t size);
  void WidenWindow(Http2Stream& stream);

  Connection& connection_;
  ServerContext& server_;
  Http2Wire& wire_;
  size_t partial_streams_ = 0;
};

}  // namespace cairn::http
