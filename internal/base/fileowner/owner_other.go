//go:build !unix

package fileowner

import "io/fs"

// Of: this system says it in another way, which is not looked at.
func Of(fs.FileInfo) (user, group int, known bool) { return 0, 0, false }
