"""Uses the Vault API at VAULT_ADDR with hvac."""

import unittest

import hvac
from hvac import exceptions


class KVTest(unittest.TestCase):
    def setUp(self) -> None:
        self.client = hvac.Client()
        self.addCleanup(self.client.adapter.close)

    def test_system(self) -> None:
        self.assertTrue(self.client.is_authenticated())
        self.assertFalse(hvac.Client(token="wrong").is_authenticated())
        self.assertTrue(self.client.sys.is_initialized())
        self.assertFalse(self.client.sys.is_sealed())
        self.assertEqual(self.client.sys.read_health_status().status_code, 200)
        self.assertFalse(self.client.sys.read_leader_status()["ha_enabled"])
        self.assertEqual(self.client.sys.retrieve_mount_option("secret", "version"), "2")
        with self.assertRaisesRegex(exceptions.InvalidRequest, "no secrets engine"):
            self.client.secrets.transit.read_key("key")

    def test_secrets(self) -> None:
        kv, path = self.client.secrets.kv.v2, "py/a b"
        data = {"text": "CANARY \u00e9\U0001f511\n", "big": 2**80, "nested": {"list": [1.5, None]}}
        kv.configure()
        self.assertFalse(kv.read_configuration()["data"]["cas_required"])
        kv.create_or_update_secret(path, data, cas=0)
        with self.assertRaisesRegex(exceptions.InvalidRequest, "check-and-set"):
            kv.create_or_update_secret(path, data, cas=0)
        kv.patch(path, {"more": True})
        self.assertEqual(kv.read_secret_version(path, raise_on_deleted_version=True)["data"]["data"], {**data, "more": True})
        self.assertEqual(kv.list_secrets("py")["data"]["keys"], ["a b"])

        kv.delete_latest_version_of_secret(path)
        self.assertIsNone(kv.read_secret_version(path, raise_on_deleted_version=False)["data"]["data"])
        kv.delete_secret_versions(path, [1])
        kv.undelete_secret_versions(path, [1])
        kv.destroy_secret_versions(path, [2])
        self.assertEqual(kv.read_secret_version(path, version=1, raise_on_deleted_version=True)["data"]["data"], data)

        kv.update_metadata(path, max_versions=3, custom_metadata={"team": "shop"})
        metadata = kv.read_secret_metadata(path)["data"]
        self.assertEqual(metadata["custom_metadata"], {"team": "shop"})
        self.assertTrue(metadata["versions"]["2"]["destroyed"])
        kv.delete_metadata_and_all_versions(path)
        with self.assertRaises(exceptions.InvalidPath):
            kv.read_secret_version(path, raise_on_deleted_version=False)


if __name__ == "__main__":
    unittest.main()
