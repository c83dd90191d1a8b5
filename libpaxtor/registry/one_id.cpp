#include "libpaxtor/registry/one_id.hpp"

#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace paxtor::registry {

std::string describe_twin(const term& key, const term& twin, const std::string& type) {
  return "the key " + brief(key.text())
         + (type.empty() ? " is a string that holds the JSON of the key " + brief(twin.text())
                         : " is another spelling of " + brief(twin.text())
                             + ", which names a singleton of the type " + type)
         + ": use that key (in a shell: " + brief(shell_word_of_key(twin.text()))
         + "), or another id";
}

} // namespace paxtor::registry
