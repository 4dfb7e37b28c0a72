package state

import (
	"testing"

	"supercluster/region/record"
)

func TestEachRetainedAfter(t *testing.T) {
	kv := NewMemory()
	// The first mark is unreadable, so a scan that starts before the cursor fails.
	mark := record.AppendRetention(nil, &record.Retention{Alias: 2})
	for name, value := range map[string][]byte{"a": {0xff}, "ab": mark, "b": mark} {
		if err := kv.Set(record.AppendRetentionKey(nil, record.Key{Kind: record.KindRoute, Name: name}), value); err != nil {
			t.Fatal(err)
		}
	}
	got := ""
	err := EachRetainedAfter(kv, string(record.AppendRetentionName(nil, record.KindRoute, "a")), func(k record.Key, _ *record.Retention) error {
		got += k.Name + ";"
		return nil
	})
	if err != nil || got != "ab;b;" {
		t.Errorf("got %q, %v", got, err)
	}
}
