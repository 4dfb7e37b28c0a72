package node

import (
	"context"
	"os"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/archive"
	"supercluster/region/schedule"
)

// makeSchedules makes the part that runs backup schedules.
func (p *process) makeSchedules() (err error) {
	c, t := p.config, p.telemetry
	p.schedules, err = schedule.New(schedule.Config{
		Region: p.region, Node: c.Node, Version: p.version, Paused: c.Backup.Paused, Check: region.CheckBackup,
		Access: archive.Access{Getenv: os.Getenv, File: c.Backup.Credentials},
		Made:   func(at time.Time, size uint64, took time.Duration) { p.api.NoteBackup(at, size, took) },
		Log:    t.Log().With("part", "backup"), Meter: t.Meter("backup"),
	})
	p.region.Handle(schedule.MethodSees, p.schedules.HandleSees)
	p.region.Handle(schedule.MethodStatus, p.schedules.HandleStatus)
	return err
}

// runSchedules waits for the API, which is told of backups. The part starts before the API serves, so that it stops after the last write.
func (p *process) runSchedules(ctx context.Context) error {
	if !lifecycle.Await(ctx, p.assembled) {
		return nil
	}
	return p.schedules.Run(ctx)
}
