# Publishes the release of a tag such as v1.2.3 (docs/internals/releasing.md).
#
# npm comes first, because its credentials and its approval are the likeliest steps to fail. Nothing else is published until npm serves
# the package. Jobs that may publish never run the code of npm dependencies outside a container.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

concurrency:
  group: release

defaults:
  run:
    shell: bash

env:
  NPM_PACKAGE: ${{ vars.NPM_PACKAGE }}

jobs:
  npm-name:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    environment: npm
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
          package-manager-cache: false
      - name: Check that this workflow may publish the package's name
        run: node tools/may-publish.ts "$(npm config get registry)"
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}

  build:
    needs: npm-name
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    outputs:
      version: ${{ steps.names.outputs.version }}
      image: ${{ steps.names.outputs.image }}
      charts: ${{ steps.names.outputs.charts }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
          package-manager-cache: false
      - run: make package
      - name: Check the tag against the package, the chart and the changelog
        run: node tools/dist/release-notes.js "$GITHUB_REF_NAME" > archives/notes.md
      # Registries take only lower case.
      - id: names
        run: |
          {
            echo "version=${GITHUB_REF_NAME#v}"
            echo "image=ghcr.io/${GITHUB_REPOSITORY,,}"
            echo "charts=oci://ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/charts"
          } >> "$GITHUB_OUTPUT"
      - name: Pack the chart, with the published image as its default
        env:
          IMAGE: ${{ steps.names.outputs.image }}
        run: |
          cp -r deploy/helm/quorate "$RUNNER_TEMP/chart"
          sed -i "s|^  repository: quorate$|  repository: $IMAGE|" "$RUNNER_TEMP/chart/values.yaml"
          helm template "$RUNNER_TEMP/chart" --set trustedNetwork=true | grep -F "image: $IMAGE:${GITHUB_REF_NAME#v}"
          helm package "$RUNNER_TEMP/chart" --destination archives/chart
      - uses: actions/upload-artifact@v6
        with:
          name: archives
          path: archives/
          if-no-files-found: error

  test:
    needs: build
    uses: ./.github/workflows/test.yml

  npm-stage:
    needs: [build, test]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: npm
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: archives
      - uses: actions/setup-node@v6
        with:
          node-version: 24
          check-latest: true
          registry-url: https://registry.npmjs.org
          package-manager-cache: false
      # Not every Node.js 24 comes with an npm that can stage.
      - run: npm install --global --ignore-scripts npm@12
      # Only the first release needs the token: npm lets only an existing package trust a workflow.
      - run: npm stage publish "./quorate-$VERSION.tgz" --provenance --access public
        env:
          VERSION: ${{ needs.build.outputs.version }}
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}

  # The wait is a job of its own, so that a re-run does not stage the version again, which npm would refuse.
  npm-approval:
    needs: [build, npm-stage]
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    permissions: {}
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: archives
      - name: Wait an hour for a maintainer's approval, and check that npm serves this run's archive
        env:
          VERSION: ${{ needs.build.outputs.version }}
        run: |
          echo "::notice::Approve $NPM_PACKAGE@$VERSION: npm stage list $NPM_PACKAGE, then npm stage approve ID"
          sha1sum "quorate-$VERSION.tgz"
          for _ in {1..120}; do
            if served=$(npm view "$NPM_PACKAGE@$VERSION" dist.shasum 2> npm.log) && [ -n "$served" ]; then
              sha1sum --check <<< "$served  quorate-$VERSION.tgz"
              exit
            fi
            sleep 30
          done
          cat npm.log
          echo "::error::npm does not serve $NPM_PACKAGE@$VERSION. Approve it, and re-run the failed jobs."
          exit 1

  # Each image is built and started on its own kind of CPU.
  image:
    needs: [build, npm-approval]
    strategy:
      fail-fast: false
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    permissions:
      contents: read
      packages: write
    env:
      VERSION: ${{ needs.build.outputs.version }}
      IMAGE: ${{ needs.build.outputs.image }}:${{ needs.build.outputs.version }}-${{ matrix.arch }}
      ETCD_IMAGE: ${{ needs.build.outputs.image }}/etcd:${{ needs.build.outputs.version }}-${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: |
          labels=(
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
            --label "org.opencontainers.image.revision=$GITHUB_SHA"
            --label "org.opencontainers.image.version=$VERSION"
          )
          .github/build-image.sh quorate "$IMAGE" "${labels[@]}"
          .github/build-image.sh etcd "$ETCD_IMAGE" "${labels[@]}"
      - name: Push the images
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          docker push "$IMAGE"
          docker push "$ETCD_IMAGE"

  image-and-chart:
    needs: [build, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      packages: write
    env:
      VERSION: ${{ needs.build.outputs.version }}
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: archives
      - name: Join the images for both CPUs under one tag
        env:
          IMAGE: ${{ needs.build.outputs.image }}
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          for name in "$IMAGE" "$IMAGE/etcd"; do
            docker buildx imagetools create --tag "$name:$VERSION" --tag "$name:latest" "$name:$VERSION-amd64" "$name:$VERSION-arm64"
          done
      - name: Push the chart
        env:
          CHARTS: ${{ needs.build.outputs.charts }}
          TOKEN: ${{ github.token }}
        run: |
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          helm push "chart/quorate-$VERSION.tgz" "$CHARTS"

  announce:
    needs: [build, image-and-chart]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: archives
      - run: gh release create "v$VERSION" "quorate-$VERSION.tgz" --verify-tag --title "$VERSION" --notes-file notes.md
        env:
          VERSION: ${{ needs.build.outputs.version }}
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
