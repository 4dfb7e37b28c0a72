package backup

// groupDigits is how many digits of its ID the name of a group has.
const groupDigits = 6

// GroupName returns the name of the group with an ID in hexadecimal.
func GroupName(id string) string { return "group-" + id[:min(len(id), groupDigits)] }

// OfGroup reports whether the name and the ID in a backup, or in its file name, are those of a group.
func OfGroup(name, id string) bool { return len(id) >= groupDigits && name == GroupName(id) }
