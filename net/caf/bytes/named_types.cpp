#include "net/caf/bytes/named_types.hpp"

#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/binary_deserializer.hpp>

#include <paxtor/detail/named_fields.hpp>
#include <paxtor/error.hpp>

namespace paxtor::net {

namespace {

constexpr char release_key[] = "paxtor-release";

class named_type_list {
public:
  /// Types are added before `main`, in no order.
  static named_type_list& instance() {
    static named_type_list list;
    return list;
  }

  void add(const detail::named_type& type) {
    const std::lock_guard guard{mutex_};
    types_.push_back(type);
#if CAF_VERSION_MAJOR < 1
    shapes_.emplace(type.info->name(), type.shape);
#else
    shapes_.emplace(type.name, type.shape);
#endif
  }

  [[nodiscard]] detail::shape_getter find_shape(std::string_view name) {
    const std::lock_guard guard{mutex_};
    const auto found = shapes_.find(name);
    return found != shapes_.end() ? found->second : nullptr;
  }

  [[nodiscard]] std::vector<detail::named_type> all() {
    const std::lock_guard guard{mutex_};
    return types_;
  }

private:
  std::mutex mutex_;
  std::vector<detail::named_type> types_;
  /// By the name that a message has for the type of an element.
  std::map<std::string_view, detail::shape_getter> shapes_;
};

} // namespace

const detail::field_shape* shape_of_element(const content& message, std::size_t index) {
#if CAF_VERSION_MAJOR < 1
  const auto* info = message.type(index).second;
  const std::string_view name = info != nullptr ? info->name() : "";
#else
  const auto name = caf::query_type_name(message.type_at(index));
#endif
  const auto shape = named_type_list::instance().find_shape(name);
  return shape != nullptr ? &shape() : nullptr;
}

caf::error check_named_types() {
  for (const auto& type : named_type_list::instance().all())
    if (type.has_unlisted_member != nullptr && type.has_unlisted_member())
      return make_error(errc::invalid,
                        std::string{type.name}
                          + " has a field that would be neither sent nor saved: "
                            "list it, or write PAXTOR_PARTIAL_MESSAGE if you mean that");
  return {};
}

void set_release(caf::actor_system_config& cfg, const std::string& name_space) {
  cfg.content.insert_or_assign(std::string{release_key}, caf::config_value{name_space + "::"});
}

std::string_view release_prefix(const caf::actor_system_config& cfg) {
  const auto& all = caf::content(cfg);
  const auto found = all.find(release_key);
  const auto* prefix = found == all.end() ? nullptr : caf::get_if<std::string>(&found->second);
  return prefix != nullptr ? *prefix : std::string_view{};
}

#if CAF_VERSION_MAJOR < 1

void add_named_types(caf::actor_system_config& cfg) {
  const auto prefix = release_prefix(cfg);
  for (const auto& type : named_type_list::instance().all()) {
    const bool is_own = !prefix.empty() && type.name.starts_with(prefix);
    const std::string name{type.name.substr(is_own ? prefix.size() : 0)};
    cfg.type_names_by_rtti.emplace(*type.info, name);
    cfg.value_factories_by_rtti.emplace(*type.info, type.make);
    if (is_own || !cfg.value_factories_by_name.contains(name))
      cfg.value_factories_by_name[name] = type.make;
  }
}

#else

void convert_type_ids(std::string_view prefix, byte_buffer& bytes, std::size_t start,
                      type_numbers to) {
  caf::binary_deserializer source{bytes};
  source.skip(start);
  std::size_t count = 0;
  if (!source.begin_sequence(count))
    return;
  const auto types = named_type_list::instance().all();
  for (caf::type_id_t id = 0; count > 0 && source.value(id); --count) {
    for (const auto& type : types) {
      if (!type.name.starts_with(prefix))
        continue;
      auto before = detail::named_type_number(type.name);
      auto after = detail::named_type_number(type.name.substr(prefix.size()));
      if (to == type_numbers::local)
        std::swap(before, after);
      if (id != before)
        continue;
      const auto end = bytes.size() - source.remaining();
      bytes[end - 2] = static_cast<std::byte>(after >> 8U);
      bytes[end - 1] = static_cast<std::byte>(after);
    }
  }
}

#endif

std::string portable_text(const caf::actor_system& sys, std::string text) {
  const auto prefix = release_prefix(sys.config());
  if (prefix.empty())
    return text;
  for (auto at = text.find(prefix); at != std::string::npos; at = text.find(prefix, at + 1))
    if (at == 0 || text[at - 1] == '(' || text[at - 1] == ',' || text[at - 1] == '<')
      text.erase(at, prefix.size());
  return text;
}

std::set<std::string> portable_interface(const caf::actor_system& sys,
                                         const std::set<std::string>& signatures) {
  std::set<std::string> portable;
  for (const auto& signature : signatures)
    portable.insert(portable_text(sys, signature));
  return portable;
}

} // namespace paxtor::net

bool paxtor::detail::add_named_type(const named_type& type) {
  net::named_type_list::instance().add(type);
  return true;
}
