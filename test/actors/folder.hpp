#pragma once

#include "test/support/scratch_folder.hpp"

namespace test {

using folder = paxtor::test::scratch_folder;

} // namespace test
