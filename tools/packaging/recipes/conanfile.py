"""Paxtor for Conan 2: docs/guide/integration.md says where CAF comes from, and what was tried."""

from pathlib import Path

from conan import ConanFile
from conan.tools.cmake import CMake, CMakeDeps, CMakeToolchain, cmake_layout
from conan.tools.files import copy


class PaxtorRecipe(ConanFile):
    name = "paxtor"
    version = "0.10.0"
    description = "Cluster-wide locks and singleton actors for CAF"
    license = "BSD-3-Clause"
    package_type = "library"
    settings = "os", "arch", "compiler", "build_type"
    options = {"shared": [True, False]}
    default_options = {"shared": False, "msgpack-cxx/*:use_boost": False}

    def requirements(self):
        # Paxtor's own headers include these. The range gives the latest 1.x, unless a profile has 0.17.6.
        self.requires("caf/[>=1.1 <2 || 0.17.6]", transitive_headers=True)
        self.requires("nlohmann_json/[>=3.11 <4]", transitive_headers=True)
        self.requires("cli11/[>=2.1 <3]")
        self.requires("msgpack-cxx/[>=4.1 <7]")
        self.requires("openssl/[>=3 <4]")
        self.requires("spdlog/[>=1.10 <2]")
        self.requires("libuv/[>=1.44 <2]")
        self.requires("prometheus-cpp/[>=1.0 <2]")
        self.requires("sqlite3/[>=3.40 <4]")

    def export_sources(self):
        copy(self, "*", Path(self.recipe_folder, "../../..").resolve(), self.export_sources_folder,
             excludes=["build*", ".*"])

    def layout(self):
        cmake_layout(self)

    def generate(self):
        CMakeDeps(self).generate()
        tools = CMakeToolchain(self)
        tools.cache_variables["PAXTOR_BUILD_EXAMPLES"] = False
        tools.cache_variables["PAXTOR_UNITY"] = True
        tools.generate()

    def build(self):
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def package(self):
        CMake(self).install()

    def package_info(self):
        # The installed paxtor-config.cmake, not one that Conan makes.
        self.cpp_info.set_property("cmake_find_mode", "none")
        self.cpp_info.builddirs = ["lib/cmake/paxtor"]
