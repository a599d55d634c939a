#!/bin/sh
# Installs the applications, unmodified, into a folder. Needs Python 3.14, Maven 3.10 and Java 25.
set -eu
folder=${1:?name a folder}
python3 -m venv "$folder"
"$folder/bin/pip" install -q 'kinto[postgresql]==26.6.2' kinto-redis==2.1.0 psycopg2-binary 'matrix-synapse[redis]==1.167.1' cassio==0.1.10
mvn -q -B dependency:copy -Dartifact=io.zipkin:zipkin-server:3.6.1:jar:exec -DoutputDirectory="$folder"
