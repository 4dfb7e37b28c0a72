// Command pack writes the archives, bills of materials and the image of a release to standard output, for deploy/build.sh.
//
// Its output depends only on its arguments, the contents of the files that they name, and SOURCE_DATE_EPOCH. It needs no network and no
// container engine.
package main
