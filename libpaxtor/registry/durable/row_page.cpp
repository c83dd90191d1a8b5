#include "libpaxtor/registry/durable/row_page.hpp"

#include "libpaxtor/base/codec.hpp"

namespace paxtor::registry {

cell_change wrap_rows(const row_page& rows) {
  return {.key = std::string{all_rows_key}, .value = paxtor::encode_blob(rows)};
}

std::optional<row_page> unwrap_rows(const feed_page& page) {
  row_page rows;
  if (page.changes.size() != 1 || page.changes.front().key != all_rows_key
      || !paxtor::decode(page.changes.front().value.view(), rows))
    return std::nullopt;
  return rows;
}

} // namespace paxtor::registry
