package s3

import (
	"cmp"
	"strings"
)

// defaultType is the content type of an object about which nothing is known.
const defaultType = "binary/octet-stream"

// mediaTypes maps file name extensions to content types. The system's table is not used, since it differs by site.
var mediaTypes = map[string]string{
	"txt": "text/plain", "log": "text/plain", "md": "text/markdown", "csv": "text/csv", "tsv": "text/tab-separated-values",
	"html": "text/html", "htm": "text/html", "css": "text/css", "js": "text/javascript", "mjs": "text/javascript",
	"py": "text/x-python", "sh": "application/x-sh", "sql": "application/sql", "wasm": "application/wasm",
	"json": "application/json", "jsonl": "application/x-ndjson", "ndjson": "application/x-ndjson",
	"geojson": "application/geo+json", "ipynb": "application/x-ipynb+json", "xml": "application/xml",
	"yaml": "application/yaml", "yml": "application/yaml", "toml": "application/toml", "pdf": "application/pdf",
	"parquet": "application/vnd.apache.parquet", "arrow": "application/vnd.apache.arrow.file",
	"h5": "application/x-hdf5", "hdf5": "application/x-hdf5", "nc": "application/x-netcdf",
	"fits": "application/fits", "dcm": "application/dicom", "sqlite": "application/vnd.sqlite3",
	"zip": "application/zip", "tar": "application/x-tar", "gz": "application/gzip", "tgz": "application/gzip",
	"bz2": "application/x-bzip2", "xz": "application/x-xz", "zst": "application/zstd", "7z": "application/x-7z-compressed",
	"png": "image/png", "jpg": "image/jpeg", "jpeg": "image/jpeg", "gif": "image/gif", "webp": "image/webp",
	"avif": "image/avif", "svg": "image/svg+xml", "tif": "image/tiff", "tiff": "image/tiff", "bmp": "image/bmp",
	"ico": "image/vnd.microsoft.icon", "woff": "font/woff", "woff2": "font/woff2", "ttf": "font/ttf",
	"mp3": "audio/mpeg", "wav": "audio/wav", "flac": "audio/flac", "ogg": "audio/ogg", "m4a": "audio/mp4",
	"mp4": "video/mp4", "webm": "video/webm", "mov": "video/quicktime", "mkv": "video/x-matroska", "avi": "video/x-msvideo",
	"docx": "application/vnd.openxmlformats-officedocument.wordprocessingml.document",
	"xlsx": "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
	"pptx": "application/vnd.openxmlformats-officedocument.presentationml.presentation",
}

// guessType returns the content type for a key's extension.
func guessType(key string) string {
	dot := strings.LastIndexByte(key, '.')
	if dot < 0 {
		return defaultType
	}
	return cmp.Or(mediaTypes[strings.ToLower(key[dot+1:])], defaultType)
}
