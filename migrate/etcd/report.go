package etcd

import (
	"fmt"
	"slices"
	"strconv"
)

const (
	maxExamples = 20
	maxKeyText  = 200
)

// Report is the result of an import. In a dry run, it is what an import would do.
type Report struct {
	// Source is the endpoints or the file.
	Source     string `json:"source"`
	Prefix     string `json:"prefix"`
	DryRun     bool   `json:"dry_run"`
	VerifyOnly bool   `json:"verify_only"`
	// Resumed is true if the import continued an interrupted one.
	Resumed bool `json:"resumed"`
	// SourceRevision is the revision of etcd that the report describes.
	SourceRevision int64 `json:"source_revision"`
	// Revision is the revision of the region at the end. An import compacts the namespace at it.
	Revision uint64 `json:"revision"`
	Contents
	// Differences are those that the import has removed, or that a dry run or a verification has found.
	Differences
	// Follow is nil unless the import has followed the cluster.
	Follow *FollowReport `json:"follow"`
	// Verified is true if both sides have the same keys, values and leases, and there is at least one key.
	Verified bool `json:"verified"`
	// SourceDigest and Digest cover the name, value and lease ID of each key.
	SourceDigest string `json:"source_digest"`
	Digest       string `json:"digest"`
	// Mismatches are the first differences that a verification has found.
	Mismatches []Mismatch  `json:"mismatches"`
	NotCopied  []NotCopied `json:"not_copied"`
	Warnings   []string    `json:"warnings"`
}

// Contents is what the source has.
type Contents struct {
	Keys int64 `json:"keys"`
	// Bytes is the size of the keys and values.
	Bytes  int64 `json:"bytes"`
	Leases int64 `json:"leases"`
}

// Differences counts keys by the state in which they were found in the destination.
type Differences struct {
	Missing   int64 `json:"missing"`
	Changed   int64 `json:"changed"`
	Extra     int64 `json:"extra"`
	Unchanged int64 `json:"unchanged"`
}

// FollowReport describes the time after the first copy.
type FollowReport struct {
	// Changes is the number of writes and deletions that were applied.
	Changes int64 `json:"changes"`
	// SplitTransactions is the number of etcd's transactions that did not fit in one.
	SplitTransactions int64 `json:"split_transactions"`
	// Reconnects is the number of times that following was interrupted by an error.
	Reconnects int64 `json:"reconnects"`
	// Resyncs is the number of times that all keys had to be compared again.
	Resyncs int64 `json:"resyncs"`
}

// Mismatch is a key or a lease that differs.
type Mismatch struct {
	// Name is a quoted key, or "lease" and an ID.
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

// NotCopied is something that stays in etcd.
type NotCopied struct {
	// What is users, roles, history or versions.
	What   string   `json:"what"`
	Names  []string `json:"names"`
	Detail string   `json:"detail"`
}

func notCopied(d description) []NotCopied {
	return []NotCopied{
		{"users", append([]string{}, d.users...), "create them again"},
		{"roles", append([]string{}, d.roles...), "create them again"},
		{"history", []string{}, "only the latest value of each key is copied"},
		{"versions", []string{}, "each key gets new revisions, and its version starts at 1"},
	}
}

func (r *Report) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.Warnings, text) {
		r.Warnings = append(r.Warnings, text)
	}
}

// tally is what one pass has found.
type tally struct {
	Contents
	Differences
	examples []Mismatch
	settled  int64
}

func (t *tally) differs(count *int64, name, reason string) {
	if *count++; len(t.examples) < maxExamples {
		t.examples = append(t.examples, Mismatch{Name: name, Reason: reason})
	}
}

func quote(key []byte) string {
	if len(key) > maxKeyText {
		return strconv.Quote(string(key[:maxKeyText])) + "..."
	}
	return strconv.Quote(string(key))
}
