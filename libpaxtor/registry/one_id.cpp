#include "libpaxtor/registry/one_id.hpp"

#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace paxtor::registry {

std::string describe_twin(std::string_view thing, const term& key, const term& twin) {
  return "the key " + brief(key.text()) + " is another spelling of " + brief(twin.text())
         + ", which names " + std::string{thing} + ": use that key (in a shell: "
         + brief(shell_word_of_key(twin.text())) + "), or another id";
}

} // namespace paxtor::registry
