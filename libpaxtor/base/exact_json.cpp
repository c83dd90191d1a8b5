#include "libpaxtor/base/exact_json.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <limits>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

namespace paxtor {

namespace {

/// digits x 10^exponent, without zeros at either end; zero has no digits and no sign. Two numbers
/// are equal if and only if their decimals are.
struct decimal {
  bool negative = false;
  std::string digits;
  std::int64_t exponent = 0;

  bool operator==(const decimal&) const = default;
};

/// REQUIRES: `text` is a JSON number.
decimal decimal_of(std::string_view text) {
  decimal result;
  const auto mark = std::min(text.find_first_of("eE"), text.size());
  bool fraction = false;
  for (const char c : text.substr(0, mark)) {
    if (c == '-') {
      result.negative = true;
    } else if (c == '.') {
      fraction = true;
    } else {
      result.digits += c;
      result.exponent -= fraction ? 1 : 0;
    }
  }
  if (mark < text.size()) {
    auto tail = text.substr(mark + 1);
    if (tail.starts_with('+'))
      tail.remove_prefix(1);
    std::int64_t shift = 0;
    // Beyond any double; the text is far shorter than this.
    constexpr std::int64_t far = 1'000'000'000;
    if (std::from_chars(tail.data(), tail.data() + tail.size(), shift).ec != std::errc{})
      shift = tail.starts_with('-') ? -far : far;
    result.exponent += std::clamp(shift, -far, far);
  }
  result.digits.erase(0, std::min(result.digits.find_first_not_of('0'), result.digits.size()));
  while (!result.digits.empty() && result.digits.back() == '0') {
    result.digits.pop_back();
    ++result.exponent;
  }
  return result.digits.empty() ? decimal{} : result;
}

bool whole_number(const decimal& x, nlohmann::json& out) {
  constexpr std::int64_t most_digits = 20;
  if (x.exponent < 0 || x.exponent > most_digits
      || static_cast<std::int64_t>(x.digits.size()) + x.exponent > most_digits)
    return false;
  const auto text = x.digits + std::string(static_cast<std::size_t>(x.exponent), '0');
  std::uint64_t size = 0;
  if (!text.empty()
      && std::from_chars(text.data(), text.data() + text.size(), size).ec != std::errc{})
    return false;
  constexpr auto lowest = std::uint64_t{1} << 63;
  if (!x.negative)
    out = size;
  else if (size <= lowest)
    out = static_cast<std::int64_t>(~size + 1);
  else
    return false;
  return true;
}

/// A double is written with the fewest digits that give it back, and that is what people mean. The
/// JSON library writes one of a thousand with more digits (0.0887142 as 0.08871419999999999), and
/// what it wrote is that double, too.
bool double_of(const decimal& meant, double rounded, nlohmann::json& out) {
  // The plain form has more digits than are needed, where the double is a large whole number.
  char shortest[32];
  const auto [end, err] =
    std::to_chars(shortest, shortest + sizeof shortest, rounded, std::chars_format::scientific);
  if (err != std::errc{})
    return false;
  out = rounded;
  return decimal_of({shortest, static_cast<std::size_t>(end - shortest)}) == meant
         || decimal_of(out.dump()) == meant;
}

/// True if printf, with as many digits as `meant` has, writes `value` as that number.
bool rounds_to(double value, const decimal& meant) {
  // No double has more than 767 digits.
  char text[800];
  if (!std::isfinite(value) || meant.digits.size() > 767)
    return false;
  if (meant.digits.empty())
    return value == 0;
  const auto [end, err] =
    std::to_chars(text, text + sizeof text, value, std::chars_format::scientific,
                  static_cast<int>(meant.digits.size()) - 1);
  return err == std::errc{} && decimal_of({text, static_cast<std::size_t>(end - text)}) == meant;
}

/// Some libraries choose another last digit than printf, and still mean this double. That must not
/// turn a fraction into a whole number, which an integer would take.
bool is_longer_text_of(double rounded, const decimal& meant) {
  return rounds_to(rounded, meant)
         || (std::cmp_less_equal(meant.digits.size(), std::numeric_limits<double>::max_digits10)
             && std::isnormal(rounded) && std::trunc(rounded) != rounded);
}

/// The parser takes a zero byte for the end of the text: `42`, a zero and more would be 42.
problem zero_byte(std::size_t at) {
  return {"not valid JSON: a NUL byte at byte " + std::to_string(at + 1)
          + "; remove it, or write it as \\u0000 in a JSON string"};
}

class reader : public nlohmann::json_sax<nlohmann::json> {
public:
  reader(std::size_t max_depth, double_texts doubles, std::string_view keeps_doubles,
         nlohmann::json& out, std::string& why, std::size_t& error_byte)
      : max_depth_(max_depth),
        doubles_(doubles),
        keeps_doubles_(keeps_doubles),
        root_(out),
        why_(why),
        error_byte_(error_byte) {}

  bool null() override { return put(nullptr); }
  bool boolean(bool value) override { return put(value); }
  bool number_integer(number_integer_t value) override { return put(value); }
  bool number_unsigned(number_unsigned_t value) override { return put(value); }
  bool number_float(number_float_t value, const string_t& text) override {
    nlohmann::json exact;
    const auto meant = decimal_of(text);
    if ((in_kept_member_ && double_of(meant, value, exact)) || whole_number(meant, exact)
        || double_of(meant, value, exact))
      return put(std::move(exact));
    if (doubles_ == double_texts::shortest)
      return refuse("the number " + shown(text) + " cannot be represented exactly; quote it: \""
                    + shown(text) + "\"");
    if (is_longer_text_of(value, meant))
      return put(value);
    return refuse((name_.empty() ? "" : "field '" + shown(name_) + "': ") + "the number "
                  + shown(text) + " cannot be represented exactly; round it, or send it as a text");
  }
  bool string(string_t& value) override { return put(std::move(value)); }
  bool binary(binary_t&) override { return refuse("binary values are not JSON"); }

  bool start_object(std::size_t) override { return open(nlohmann::json::object()); }
  bool start_array(std::size_t) override { return open(nlohmann::json::array()); }
  bool end_object() override { return close(); }
  bool end_array() override { return close(); }
  bool key(string_t& name) override {
    if (open_.back()->contains(name))
      return refuse("an object has the key "
                    + nlohmann::json(shown(name)).dump(-1, ' ', true, replace)
                    + " twice; keep one");
    if (open_.size() == 1)
      in_kept_member_ = !keeps_doubles_.empty() && name == keeps_doubles_;
    name_ = std::move(name);
    return true;
  }

  bool parse_error(std::size_t byte, const std::string&,
                   const nlohmann::json::exception& err) override {
    // A number beyond every double is no syntax error, but comes as one, without its place.
    if (dynamic_cast<const nlohmann::json::out_of_range*>(&err) != nullptr)
      return refuse("a number is too large to be represented; quote it, as in \"1e999\"");
    error_byte_ = byte;
    return refuse("not valid JSON: error at byte " + std::to_string(byte)
                  + "; fix it, or quote it if it is text, as in \"apple\"");
  }

private:
  static constexpr auto replace = nlohmann::json::error_handler_t::replace;

  static std::string shown(const std::string& text) {
    return text.size() > 40 ? text.substr(0, 40) + ".." : text;
  }

  bool refuse(std::string what) {
    why_ = std::move(what);
    return false;
  }

  nlohmann::json* place(nlohmann::json value) {
    if (open_.empty()) {
      root_ = std::move(value);
      return &root_;
    }
    if (open_.back()->is_array())
      return &open_.back()->emplace_back(std::move(value));
    return &((*open_.back())[name_] = std::move(value));
  }

  bool put(nlohmann::json value) {
    place(std::move(value));
    return true;
  }

  // What is open is the last in its parent, so its address holds until it is closed.
  bool open(nlohmann::json value) {
    if (open_.size() >= max_depth_)
      return refuse("the JSON is nested deeper than " + std::to_string(max_depth_)
                    + " levels; make it flatter");
    open_.push_back(place(std::move(value)));
    outer_names_.push_back(name_);
    return true;
  }

  bool close() {
    open_.pop_back();
    name_ = std::move(outer_names_.back());
    outer_names_.pop_back();
    return true;
  }

  std::size_t max_depth_;
  double_texts doubles_;
  std::string_view keeps_doubles_;
  bool in_kept_member_ = false;
  nlohmann::json& root_;
  std::string& why_;
  std::size_t& error_byte_;
  std::vector<nlohmann::json*> open_;
  /// Of the nearest member around the next value, and the same for each of `open_`.
  std::string name_;
  std::vector<std::string> outer_names_;
};

result<nlohmann::json> parse_with_reader(std::string_view text, std::size_t max_depth,
                                         double_texts doubles, std::string_view keeps_doubles,
                                         std::size_t& error_byte) {
  error_byte = 0;
  if (const auto zero = text.find('\0'); zero != std::string_view::npos) {
    error_byte = zero + 1;
    return zero_byte(zero);
  }
  nlohmann::json value;
  std::string why;
  reader into{max_depth, doubles, keeps_doubles, value, why, error_byte};
  if (!nlohmann::json::sax_parse(text, &into))
    return problem{std::move(why)};
  return value;
}

} // namespace

result<nlohmann::json> parse_exact_json(std::string_view text, std::size_t max_depth,
                                        double_texts doubles) {
  std::size_t error_byte = 0;
  return parse_with_reader(text, max_depth, doubles, {}, error_byte);
}

result<nlohmann::json> parse_exact_record(std::string_view text, std::size_t max_depth,
                                          std::string_view keeps_doubles, std::size_t& error_byte) {
  return parse_with_reader(text, max_depth, double_texts::shortest, keeps_doubles, error_byte);
}

result<nlohmann::json> parse_typed_json(std::string_view text, std::size_t max_depth,
                                        double_texts doubles) {
  // What begins as JSON does is meant as JSON: a typo in it must not name another lock. Blanks
  // around it mean nothing, as in JSON.
  constexpr std::string_view blanks = " \t\r\n";
  const auto first = std::min(text.find_first_not_of(blanks), text.size());
  const auto inner = text.substr(first, text.find_last_not_of(blanks) + 1 - first);
  if (inner.find_first_of("{[\"") == 0 || inner == "true" || inner == "false" || inner == "null"
      || is_plain_decimal(inner))
    return parse_exact_json(text, max_depth, doubles);
  if (const auto zero = text.find('\0'); zero != std::string_view::npos)
    return zero_byte(zero);
  return nlohmann::json(std::string{text});
}

bool is_plain_decimal(std::string_view text) {
  const auto skip = [&text](std::string_view set, std::size_t most) {
    const auto end = std::min({text.find_first_not_of(set), text.size(), most});
    text.remove_prefix(end);
    return end;
  };
  constexpr std::string_view digits = "0123456789";
  constexpr auto all = std::string_view::npos;
  skip("-", 1);
  if (skip("0", 1) == 0 && skip(digits, all) == 0)
    return false;
  if (skip(".", 1) != 0 && skip(digits, all) == 0)
    return false;
  return text.empty();
}

std::string word_of_number(const nlohmann::json& number) {
  if (!number.is_number_float())
    return number.dump();
  char text[32];
  const auto written =
    std::to_chars(text, text + sizeof text, number.get<double>(), std::chars_format::scientific);
  auto [negative, digits, exponent] = decimal_of({text, written.ptr});
  if (exponent >= 0) {
    digits.append(static_cast<std::size_t>(exponent), '0');
  } else {
    const auto fraction = static_cast<std::size_t>(-exponent);
    if (digits.size() <= fraction)
      digits.insert(0, fraction + 1 - digits.size(), '0');
    digits.insert(digits.size() - fraction, 1, '.');
  }
  return (negative ? "-" : "") + digits;
}

result<nlohmann::json> parse_typed_id(std::string_view text, std::size_t max_depth) {
  auto value = parse_typed_json(text, max_depth);
  if (!value || value->is_string() || value->is_structured())
    return value;
  const auto word = word_of_number(*value);
  if (text == word || text == value->dump())
    return value;
  const auto quoted = nlohmann::json(text).dump();
  return problem{"the word " + quoted + " is ambiguous: write '" + quoted + "' for the text, or "
                 + word + " for the JSON value"};
}

bool is_written_as(double value, const nlohmann::json& number) {
  if (!number.is_number_float())
    return rounds_to(value, decimal_of(number.dump()));
  char text[32];
  const auto [end, err] =
    std::to_chars(text, text + sizeof text, number.get<double>(), std::chars_format::scientific);
  return err == std::errc{}
         && rounds_to(value, decimal_of({text, static_cast<std::size_t>(end - text)}));
}

nlohmann::json exact_number(double value) {
  // The first double that is too large; every whole double below it is an integer of 64 bits.
  constexpr double end_of_unsigned = 18446744073709551616.0;
  constexpr double lowest = -9223372036854775808.0;
  if (std::trunc(value) != value || value >= end_of_unsigned || value < lowest)
    return value;
  if (value < 0)
    return static_cast<std::int64_t>(value);
  return static_cast<std::uint64_t>(value);
}

} // namespace paxtor
