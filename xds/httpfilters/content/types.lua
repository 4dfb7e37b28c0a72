-- The built-in content types, by file extension.
local types = {}
for kind, extensions in ([[
application/atom+xml atom
application/dash+xml mpd
application/epub+zip epub
application/geo+json geojson
application/gzip gz tgz
application/java-archive jar war ear
application/javascript js mjs cjs
application/json json map
application/ld+json jsonld
application/manifest+json webmanifest
application/msword doc
application/octet-stream bin exe dll deb dmg iso img msi
application/pdf pdf
application/postscript ps eps ai
application/rss+xml rss
application/rtf rtf
application/toml toml
application/vnd.android.package-archive apk
application/vnd.apple.mpegurl m3u8
application/vnd.google-earth.kml+xml kml
application/vnd.google-earth.kmz kmz
application/vnd.ms-excel xls
application/vnd.ms-fontobject eot
application/vnd.ms-powerpoint ppt
application/vnd.oasis.opendocument.graphics odg
application/vnd.oasis.opendocument.presentation odp
application/vnd.oasis.opendocument.spreadsheet ods
application/vnd.oasis.opendocument.text odt
application/vnd.openxmlformats-officedocument.presentationml.presentation pptx
application/vnd.openxmlformats-officedocument.spreadsheetml.sheet xlsx
application/vnd.openxmlformats-officedocument.wordprocessingml.document docx
application/wasm wasm
application/x-7z-compressed 7z
application/x-bzip2 bz2
application/x-rar-compressed rar
application/x-redhat-package-manager rpm
application/x-tar tar
application/x-x509-ca-cert der pem crt
application/x-xpinstall xpi
application/x-xz xz
application/xhtml+xml xhtml
application/xslt+xml xsl xslt
application/yaml yaml yml
application/zip zip
application/zstd zst
audio/aac aac
audio/flac flac
audio/midi mid midi
audio/mpeg mp3
audio/ogg ogg oga opus
audio/wav wav
audio/x-m4a m4a
font/otf otf
font/ttf ttf
font/woff woff
font/woff2 woff2
image/apng apng
image/avif avif
image/gif gif
image/heic heic
image/jpeg jpg jpeg
image/jxl jxl
image/png png
image/svg+xml svg svgz
image/tiff tif tiff
image/webp webp
image/x-icon ico
image/x-ms-bmp bmp
model/gltf+json gltf
model/gltf-binary glb
text/cache-manifest appcache
text/calendar ics
text/css css
text/csv csv
text/html html htm shtml
text/markdown md markdown
text/mathml mml
text/plain txt
text/vtt vtt
text/x-component htc
text/xml xml
video/3gpp 3gp 3gpp
video/mp2t ts
video/mp4 mp4
video/mpeg mpeg mpg
video/ogg ogv
video/quicktime mov
video/webm webm
video/x-flv flv
video/x-m4v m4v
video/x-matroska mkv
video/x-ms-wmv wmv
video/x-msvideo avi
]]):gmatch("(%S+) ([^\n]+)") do
  for extension in extensions:gmatch("%S+") do types[extension] = kind end
end
return types
