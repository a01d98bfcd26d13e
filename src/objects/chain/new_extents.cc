#include "src/objects/chain/new_extents.h"

#include <utility>

#include "src/objects/chain/chain_reader.h"
#include "src/objects/chain/chain_writer.h"

namespace cairn::objects {
namespace {

class ChainExtents final : public Extents {
 public:
  ChainExtents(Port& port, LedgerClient& ledger, ServedDisks* local)
      : reader_(port, ledger, local),
        writer_(port, ledger, local, [this](const Chain& chain) { reader_.Remember(chain); }) {}

  std::unique_ptr<Upload> BeginUpload(std::optional<uint64_t> size) override {
    return writer_.Begin(size);
  }
  std::unique_ptr<Download> BeginDownload(std::vector<Slice> slices) override {
    return reader_.Begin(std::move(slices));
  }
  void Retire(ExtentId extent) override { writer_.Retire(extent); }
  void OnSessionEnded() override { writer_.OnSessionEnded(); }

 private:
  ChainReader reader_;
  ChainWriter writer_;
};

}  // namespace

std::unique_ptr<Extents> NewExtents(Port& port, LedgerClient& ledger, DataNode* node) {
  return std::make_unique<ChainExtents>(port, ledger, node != nullptr ? &node->disks() : nullptr);
}

}  // namespace cairn::objects
