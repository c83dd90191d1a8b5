"""Checks the settings of voters.yaml that keep a majority of the voters alive, and the scripts. It runs no program."""

import re
import unittest

from kubelet import MANIFESTS, OBJECTS, ROOT

VOTERS = OBJECTS["StatefulSet", "paxtor"]["spec"]


class ManifestTest(unittest.TestCase):
    def test_only_evictions_within_the_budget_stop_a_voter(self) -> None:
        self.assertEqual(VOTERS["updateStrategy"]["type"], "OnDelete")
        budget = OBJECTS["PodDisruptionBudget", "paxtor"]["spec"]
        self.assertEqual((budget["maxUnavailable"], budget["selector"]), (1, VOTERS["selector"]))

    def test_the_sample_leaves_its_size_to_an_autoscaler(self) -> None:
        self.assertNotIn("replicas", OBJECTS["Deployment", "tickets"]["spec"])

    def test_a_voter_requests_the_disk_that_the_default_quota_needs(self) -> None:
        self.assertIn("twice the quota in disk space", (ROOT / "docs/operate/saved-state.md").read_text())
        quota = re.search(r"(\d+) GiB \| `first_stored_quota`", (ROOT / "docs/reference/limits.md").read_text())[1]
        (claim,) = VOTERS["volumeClaimTemplates"]
        self.assertGreater(int(claim["spec"]["resources"]["requests"]["storage"].removesuffix("Gi")), 2 * int(quota))

    def test_the_scripts_suit_the_sed_of_macos(self) -> None:
        """It reads the rest of the line as the label of a branch, and its -i takes an argument."""
        for name in ("restart.sh", "secrets.sh"):
            self.assertNotRegex((MANIFESTS / name).read_text(), r"\bsed (.*[';/] *[bt:] *\w*;|(.* )?-i)")


if __name__ == "__main__":
    unittest.main()
