package conversion

import "strings"

// IsLocked reports whether a password hash has one of the conventional marks that disable a user.
func IsLocked(hash string) bool { return strings.IndexAny(hash, "!*") == 0 }
