# Run tools/site, which prepares docs_dir. pages.py adds the pages and the navigation.
site_name: !ENV PAXTOR_SITE_NAME
docs_dir: ../../../build/site/input
site_dir: ../../../build/site/html
use_directory_urls: false
hooks: [pages.py, check_links.py]
extra_css: [assets/site.css]
plugins: [search]
theme:
  name: material
  custom_dir: theme
  font: false # The default fonts come from another site.
  features: [navigation.tabs, navigation.footer, content.code.copy]
  palette:
    - media: '(prefers-color-scheme: light)'
      scheme: default
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: '(prefers-color-scheme: dark)'
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Switch to light mode}
