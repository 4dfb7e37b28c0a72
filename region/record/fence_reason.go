package record

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Federation.Reason is the only place in which the row stores why a region is fenced. These two markers are therefore part
// of the stored form, which all releases share, and must not be reworded.
const (
	selfFenceMarker = "a peer has "
	revisionMarker  = ", revision "
)

// SelfFenceReason returns the reason of a fence that a region sets itself, because a peer has what the arguments describe.
func SelfFenceReason(format string, args ...any) string {
	return selfFenceMarker + fmt.Sprintf(format, args...)
}

// FencedItself reports whether the reason of the last fence is a SelfFenceReason.
func (f *Federation) FencedItself() bool { return strings.HasPrefix(f.Reason, selfFenceMarker) }

// RestoreFenceReason returns the reason of the fence that the restore of a backup sets.
func RestoreFenceReason(taken time.Time, revision uint64) string {
	return "restored from a backup of " + taken.Format(time.RFC3339) + revisionMarker + strconv.FormatUint(revision, 10)
}

// RestoredRevision returns the revision of the backup if the reason of the last fence is a RestoreFenceReason.
func (f *Federation) RestoredRevision() (revision uint64, ok bool) {
	_, number, _ := strings.Cut(f.Reason, revisionMarker)
	revision, err := strconv.ParseUint(number, 10, 64)
	return revision, err == nil
}
