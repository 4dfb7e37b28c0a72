// Package archive keeps backups in a folder or an S3 bucket: names, encryption, verified uploads, and which files a restore needs.
//
// It never interprets the content of a file, and connects only to the S3 endpoint that the environment or a credentials file names: there is no
// default endpoint, and no metadata service is asked. There is no index: names say everything, so a listing needs no key, and a lost file loses
// nothing else. The name of one more file per schedule says where its backups end.
// A file gets its name only after it was read back. An Archive may be used by several goroutines.
package archive
