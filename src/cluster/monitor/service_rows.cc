#include "src/cluster/monitor/service_rows.h"

#include <algorithm>

namespace cairn::monitor {
namespace {

using Figures = google::protobuf::RepeatedPtrField<cairnpb::Figure>;

template <typename Item>
Item& FindOrAdd(const std::string& name, google::protobuf::RepeatedPtrField<Item>* items) {
  for (Item& item : *items) {
    if (item.name() == name) return item;
  }
  Item& added = *items->Add();
  added.set_name(name);
  return added;
}

void AddFigure(const std::string& name, uint64_t value, Figures* sums) {
  cairnpb::Figure& sum = FindOrAdd(name, sums);
  sum.set_value(sum.value() + value);
}

void RaiseFigure(const std::string& name, uint64_t value, Figures* highest) {
  cairnpb::Figure& figure = FindOrAdd(name, highest);
  figure.set_value(std::max(figure.value(), value));
}

cairnpb::Vitals::Row& RowOf(const std::string& service, cairnpb::Vitals* vitals) {
  for (cairnpb::Vitals::Row& row : *vitals->mutable_rows()) {
    if (row.service() == service) return row;
  }
  cairnpb::Vitals::Row& added = *vitals->add_rows();
  added.set_service(service);
  return added;
}

void AddRequests(const std::string& service, uint64_t count, uint64_t failed, double seconds,
                 cairnpb::Vitals* vitals) {
  cairnpb::Calls& calls = (*vitals->mutable_work()->mutable_requests())[service];
  calls.set_count(calls.count() + count);
  calls.set_failed(calls.failed() + failed);
  calls.set_seconds(calls.seconds() + seconds);
}

}  // namespace

void AddRow(const ServiceRow& row, cairnpb::Vitals* vitals) {
  AddRequests(row.service, row.requests, row.failed,
              std::chrono::duration<double>(row.time).count(), vitals);
  cairnpb::Vitals::Row& to = RowOf(row.service, vitals);
  for (const auto& [name, value] : row.own) AddFigure(name, value, to.mutable_own());
  for (const auto& [name, value] : row.shared) RaiseFigure(name, value, to.mutable_shared());
}

void AddVitals(cairnpb::Vitals part, cairnpb::Vitals* sum) {
  for (const auto& [service, calls] : part.work().requests())
    AddRequests(service, calls.count(), calls.failed(), calls.seconds(), sum);
  for (const cairnpb::Vitals::Row& row : part.rows()) {
    cairnpb::Vitals::Row& to = RowOf(row.service(), sum);
    for (const auto& own : row.own()) AddFigure(own.name(), own.value(), to.mutable_own());
    for (const auto& all : row.shared()) RaiseFigure(all.name(), all.value(), to.mutable_shared());
  }
  part.clear_work();
  part.clear_rows();
  if (sum->has_data_copies() && sum->data_copies() < part.data_copies()) part.clear_data_copies();
  const int before = sum->copies_size();
  sum->MergeFrom(part);
  auto& copies = *sum->mutable_copies();
  std::inplace_merge(copies.pointer_begin(), copies.pointer_begin() + before, copies.pointer_end(),
                     [](const auto* a, const auto* b) { return a->group() < b->group(); });
}

void CountRows(const std::string& member, const cairnpb::Vitals& vitals, cairnpb::Report* report) {
  auto& services = *report->mutable_services();
  for (const cairnpb::Vitals::Row& row : vitals.rows()) {
    cairnpb::Service& service = FindOrAdd(row.service(), &services);
    service.add_members(member);
    std::sort(service.mutable_members()->begin(), service.mutable_members()->end());
    Figures* const figures = service.mutable_figures();
    for (const auto& own : row.own()) AddFigure(own.name(), own.value(), figures);
    for (const auto& all : row.shared()) RaiseFigure(all.name(), all.value(), figures);
  }
  std::sort(services.pointer_begin(), services.pointer_end(),
            [](const auto* a, const auto* b) { return a->name() < b->name(); });
}

}  // namespace cairn::monitor
