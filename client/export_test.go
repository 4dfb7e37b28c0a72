package client

import (
	"testing"
	"time"
)

const (
	MaxLookups = maxLookups
	MaxQueued  = maxQueued
)

// SetSilence and SetRetryRejected shorten a period for a test that does not run in parallel.
func SetSilence(t *testing.T, d time.Duration)       { override(t, &maxSilence, d) }
func SetRetryRejected(t *testing.T, d time.Duration) { override(t, &retryRejected, d) }

func override(t *testing.T, variable *time.Duration, d time.Duration) {
	previous := *variable
	*variable = d
	t.Cleanup(func() { *variable = previous })
}
