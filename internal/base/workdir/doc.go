// Package workdir leaves a working folder that the process may not enter, as after `sudo -u supercluster` in /root. Dragonboat looks for
// settings files there when it is initialized, and panics at any error but "not found".
//
// It must import nothing but syscall. Go initializes the first package by import path whose imports are done, so this one then precedes
// time, on which os and Dragonboat depend.
package workdir
