//go:build !linux

package demo

import "os/exec"

// bindToParent leaves the command in this process group, so that it receives the signals of the
// terminal. Only Linux can kill a process when its parent dies.
func bindToParent(*exec.Cmd) {}
