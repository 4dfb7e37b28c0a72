//go:build !linux

package standalone

func hasWriter(string) bool { return false }
