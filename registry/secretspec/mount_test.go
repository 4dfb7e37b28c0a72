package secretspec

import (
	"math/rand/v2"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestSpareMount_InvertsSpareFolder(t *testing.T) {
	random, parts := rand.New(rand.NewPCG(1, 2)), []string{"a", "b/c", "%2F", "%", " ", "é", "_vault-mounts/a"}
	text := func() string {
		return parts[random.IntN(len(parts))] + strings.Repeat(parts[random.IntN(len(parts))], random.IntN(3))
	}
	for range 1000 {
		mount, key := text()+"/", text()
		if got := SpareMount(SpareFolder(mount) + key); got != mount {
			t.Fatalf("the spare name of %q in %q belongs to %q", key, mount, got)
		}
	}
	for _, name := range []string{"", "a/b", SpareRoot, SpareRoot + "a", SpareRoot + "%zz/a", SpareRoot + "%61/a", SpareRoot + "/a"} {
		if got := SpareMount(name); got != "" {
			t.Errorf("%q belongs to %q", name, got)
		}
	}
}

func TestClaimedMount(t *testing.T) {
	const mark, dated = mountMark + "apps/", " (mount kv_1, version 2 of 2026-01-02T03:04:05Z, outdated)"
	for _, tt := range []struct {
		stored, home string
		messages     []string
		want         string
	}{
		{stored: "other/", home: "eu", messages: []string{mark}, want: "other/"},
		{home: "eu", messages: []string{mark, ""}, want: "apps/"},
		{messages: []string{mark}},
		{messages: []string{"imported from Vault: secret/apps/db" + dated, ""}, want: BuiltInMount},
		{messages: []string{"imported from Vault: root/apps/db (mount kv_1)"}, want: BuiltInMount},
		{messages: []string{"imported from Vault: apps/db (mount kv_1)"}},
		{messages: []string{"imported from Vault: secret/apps/db" + dated, mark}},
		{messages: []string{"", "imported from Vault: secret/apps/db" + dated}},
	} {
		m := &pb.Secret{Name: "apps/db", VaultMount: tt.stored, Status: &pb.SecretStatus{Home: tt.home}}
		for _, message := range tt.messages {
			m.Status.Versions = append(m.Status.Versions, &pb.SecretVersion{Message: message})
		}
		if got := ClaimedMount(m); got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
