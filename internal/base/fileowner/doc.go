// Package fileowner tells whose a file is, on systems that know users and groups by number.
package fileowner
