package node

import (
	"os"
	"time"

	"supercluster/api/server"
	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/archive"
	"supercluster/region/schedule"
)

// newBackupSchedules runs backup schedules, and reports their backups to the API.
func newBackupSchedules(e env, api *pendingAPI) (*schedule.Runner, feature) {
	c := e.config
	runner, err := schedule.New(schedule.Config{
		Region: e.region, Node: c.Node, Version: e.version, Paused: c.Backup.Paused, Check: region.CheckBackup,
		Access: archive.Access{Getenv: os.Getenv, File: c.Backup.Credentials},
		Made:   func(at time.Time, size uint64, took time.Duration) { api.server.NoteBackup(at, size, took) },
		Log:    e.log("backup"), Meter: e.meter("backup"),
	})
	return runner, feature{
		parts: []lifecycle.Part{{Name: "backup schedules", Run: api.after(runner.Run)}},
		rpcs:  rpcs{schedule.MethodSees: runner.HandleSees, schedule.MethodStatus: runner.HandleStatus},
		api:   func(c *server.Config) { c.Schedules = runner },
		err:   err,
	}
}
