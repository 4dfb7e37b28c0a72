package procs

import (
	"context"
	"encoding/json"
	"errors"
	"os"
)

// KillAll crashes every node.
func (r *Region) KillAll() (err error) {
	for _, p := range r.Servers {
		err = errors.Join(err, p.Kill())
	}
	return err
}

// Erase deletes the data of every node. The nodes must not be running.
func (r *Region) Erase() (err error) {
	for _, folder := range r.Folders {
		err = errors.Join(err, os.RemoveAll(folder))
	}
	return err
}

// StartAll starts every node again, with further flags, and waits until they agree on a leader.
func (r *Region) StartAll(ctx context.Context, flags ...string) error {
	for i := range r.Servers {
		if err := r.start(i, flags...); err != nil {
			return err
		}
	}
	return WaitUntil(ctx, "region "+r.place.Name, r.findLeader, r.Servers...)
}

// Readdress asks the place for the federation addresses again. They apply from the next start.
func (r *Region) Readdress() error {
	for i, path := range r.Configs {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		config := map[string]any{}
		if err := json.Unmarshal(text, &config); err != nil {
			return err
		}
		var public string
		if r.Listen[i]["federation"], public, err = r.place.Federation(i); err != nil {
			return err
		}
		config["listen"], config["advertise"] = r.Listen[i], map[string]string{"federation": public}
		if text, err = json.MarshalIndent(config, "", " "); err != nil {
			return err
		}
		if err := os.WriteFile(path, text, 0o600); err != nil {
			return err
		}
	}
	return nil
}
