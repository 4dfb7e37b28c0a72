package nginx

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// builtInExtensions are the extensions for which the gateway has a content type.
var builtInExtensions = strings.Fields(`3gp 3gpp 7z aac ai apk apng appcache atom avi avif bin bmp bz2 cjs crt css csv deb der dll dmg doc docx ear
	eot eps epub exe flac flv geojson gif glb gltf gz heic htc htm html ico ics img iso jar jpeg jpg js json
	jsonld jxl kml kmz m3u8 m4a m4v map markdown md mid midi mjs mkv mml mov mp3 mp4 mpd mpeg mpg msi odg odp ods
	odt oga ogg ogv opus otf pdf pem png ppt pptx ps rar rpm rss rtf shtml svg svgz tar tgz tif tiff toml ts ttf
	txt vtt war wasm wav webm webmanifest webp wmv woff woff2 xhtml xls xlsx xml xpi xsl xslt xz yaml yml zip zst`)

// activeTypes are the built-in types of the stock mime.types in which a browser runs scripts.
var activeTypes = byName(map[string]string{
	"text/html": "html htm shtml", "application/xhtml+xml": "xhtml", "image/svg+xml": "svg svgz", "text/xml": "xml",
	"application/rss+xml": "rss", "application/atom+xml": "atom", "text/mathml": "mml",
})

// maxTypes is the number of extensions above which a table is taken to be a version of mime.types.
const maxTypes = 64

// contentTypes converts the `types` blocks, which replace the table of the enclosing block.
func (r *request) contentTypes(files *pb.Files) {
	holder := r.block.holder("types")
	for b := r.block; b != holder; b = b.parent {
		if includesStockTypes(b) {
			return
		}
	}
	if holder == nil {
		if !r.isFragment() {
			r.result.Default("Without `types`, NGINX knows only html, gif and jpg. The gateway uses its built-in types, which include svg and xml.")
		}
		return
	}
	table, blocks := map[string]string{}, holder.byName["types"]
	for _, types := range blocks {
		types.Converted()
		r.spend(len(types.children))
		for _, entry := range types.children {
			for _, extension := range entry.args {
				if mediaType().MatchString(entry.name) && extensionName().MatchString(extension) {
					table[strings.ToLower(extension)] = entry.name
				}
			}
		}
	}
	// The http block around a fragment has the stock types too.
	extends := includesStockTypes(holder) || holder.name == "http" && holder.Line == 0
	types := map[string]string{}
	switch {
	case len(table) > maxTypes:
		for extension, builtIn := range activeTypes() {
			if t := cmp.Or(table[extension], r.defaultType()); t != builtIn && (!extends || table[extension] != "") {
				types[extension] = t
			}
		}
		for _, block := range blocks {
			if len(block.children) > maxTypes/2 || len(blocks) == 1 {
				block.Differs("The gateway uses its built-in types, which include the common ones of mime.types. Add others to `content_types`.")
				continue
			}
			for _, entry := range block.children {
				for _, extension := range entry.args {
					if extension = strings.ToLower(extension); table[extension] != "" {
						types[extension] = table[extension]
					}
				}
			}
		}
	case extends:
		types = table
	default:
		for _, extension := range builtInExtensions {
			types[extension] = r.defaultType()
		}
		maps.Copy(types, table)
		r.spend(len(types))
	}
	if len(types) > 0 {
		files.ContentTypes = types
	}
}

// includesStockTypes reports whether a block includes a mime.types whose contents are assumed.
func includesStockTypes(block *node) bool {
	return slices.ContainsFunc(block.byName["include"], func(n *node) bool { return path.Base(n.arg(0)) == "mime.types" })
}
