package state_test

import (
	"strings"
	"testing"

	"supercluster/region/record"
)

func TestAlarm_RefusesOnlyGrowth(t *testing.T) { alarmHistory(t) }

func TestAlarm_RefusesOnlyGrowthOfImports(t *testing.T) { alarmImportHistory(t) }

// alarmHistory writes under the disk alarm, below and at the level from which changes of state pass.
func alarmHistory(t *testing.T) *replica {
	t.Helper()
	w := newWorld(t)
	w.keep = true
	w.ok(t, "identity 1 dc1")
	w.ok(t, "raise 5")
	for _, kind := range []string{"instance", "check", "route", "service", "consumer", "certificate", "rollout", "config"} {
		w.ok(t, "put "+kind+":old 1")
	}
	w.ok(t, "alarm on 1")
	slack, large := strings.Repeat("x", 1+64), strings.Repeat("x", 200)
	passing := []string{
		"put check-status:new " + large, "put summary:new 1", "put node:n1 1",
		"put instance:old " + slack, "put check:old 2", "put route:old 2", "put service:old 2", "put consumer:old 2",
		"put access:new " + large, "put waf:new " + large, "put limit:new " + large, "put rollout:access/new " + large,
		"put certificate:old " + large, "put rollout:old " + large,
	}
	for _, line := range passing {
		w.refused(t, mustParse(t, line), record.StatusNoSpace, "disk space")
	}
	w.ok(t, "raise 6")
	for _, line := range passing {
		w.ok(t, line)
	}
	w.ok(t, "del check:old")
	for _, line := range []string{
		"put config:old 2", "put config:new 1", "put instance:new 1", "put route:new 1", "put consumer:new 1", "put certificate:new 1",
		"put rollout:fault/new 1", "put route:old x" + slack, "put check:old 1", "put odd:new 1", "tenant-create acme",
	} {
		w.refused(t, mustParse(t, line), record.StatusNoSpace, "disk space")
	}
	return w
}

// alarmImportHistory imports records of another region under the disk alarm.
func alarmImportHistory(t *testing.T) *replica {
	t.Helper()
	w := newWorld(t)
	w.keep = true
	w.ok(t, "identity 1 dc1")
	w.receives(t)
	w.ok(t, "raise 5")
	endpoints, config := newSource(2, uint32(record.ClassEndpoints)), newSource(2, uint32(record.ClassConfig))
	w.take(t, endpoints.snapshot()...)
	w.take(t, config.snapshot()...)
	w.take(t, config.one(put("consumer:old", "1"), put("config:old", "1")))
	w.ok(t, "alarm on 1")
	health := endpoints.one(put("instance:web/1", "1"), put("check-status:web/1/tcp", "critical"))
	w.refused(t, health, record.StatusNoSpace, "disk space")
	w.ok(t, "raise 6")
	w.take(t, health, config.one(put("consumer:old", "2"), put("access:new", "1")))
	endpoints.one(put("instance:web/2", "1"))
	w.take(t, endpoints.snapshot()...)
	for _, change := range []record.FeedChange{put("config:old", "2"), put("route:new", "1")} {
		next := config.clone()
		w.refused(t, next.one(change), record.StatusNoSpace, "disk space")
		w.refused(t, next.snapshot()[0], record.StatusNoSpace, "disk space")
	}
	return w
}
