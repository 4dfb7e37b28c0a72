package node

import (
	"context"
	"os"
	"time"

	"supercluster/api/server"
	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/archive"
	"supercluster/region/schedule"
	"supercluster/secrets/keyring"
)

// newBackupSchedules runs backup schedules, and reports their backups to the API.
func newBackupSchedules(e env, ring *keyring.Ring, api *pendingAPI, later *late) (*schedule.Runner, feature) {
	c := e.config
	cfg := schedule.Config{
		Region: e.region, Node: c.Node, Version: e.version, Paused: c.Backup.Paused, Check: region.CheckBackup,
		Access: archive.Access{Getenv: os.Getenv, File: c.Backup.Credentials},
		Made:   func(at time.Time, size uint64, took time.Duration) { api.server.NoteBackup(at, size, took) },
		Log:    e.log("backup"), Meter: e.meter("backup"), KeyWarning: ring.BackupWarning,
	}
	cfg.Keys = func(ctx context.Context, group bool) ([]keyring.BackupKey, error) {
		if group {
			return later.group.BackupKeys(ctx)
		}
		return ring.BackupKeys(ctx)
	}
	if e.identity != nil {
		cfg.RegionID = e.identity.RegionID
		cfg.Group = func() (schedule.Store, error) {
			if later.group == nil {
				return nil, nil
			}
			return later.group.Scheduled()
		}
	}
	runner, err := schedule.New(cfg)
	return runner, feature{
		parts: []lifecycle.Part{{Name: "backup schedules", Run: api.after(runner.Run)}},
		rpcs:  rpcs{schedule.MethodSees: runner.HandleSees, schedule.MethodStatus: runner.HandleStatus},
		api:   func(c *server.Config) { c.Schedules = runner },
		err:   err,
	}
}
