# For a trial that was started on MinIO: docker compose -f compose.yaml -f minio.yaml up -d
services:
  store:
    image: ${MINIO_IMAGE:-minio/minio}
    entrypoint: [minio, server, /minio]
    environment:
      MINIO_ROOT_USER: spokefs
      MINIO_ROOT_PASSWORD: ${BUCKET_PASSWORD:?}
    volumes: [minio:/minio]

volumes:
  minio:
