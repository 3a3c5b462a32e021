//! Draws plots as SVG, with `plotters`.

use maud::{Markup, PreEscaped, html};
use plotters::coord::Shift;
use plotters::prelude::*;

/// Makes a plot follow the page's colours, and its width.
pub(super) const STYLE: &str = ".plot{max-width:56rem}.plot svg{width:100%;height:auto}\
    .plot text{fill:currentColor}.plot a circle{fill:#0072b2}.plot a:hover circle,\
    .plot a:focus circle{fill:var(--wrong)}";
const WIDTH: u32 = 800;
const ROW_HEIGHT: u32 = 26;
const FONT: (&str, u32) = ("sans-serif", 15);
/// About the width of a letter of that font.
const LETTER_WIDTH: u32 = 7;
const BLUE: RGBColor = RGBColor(0x00, 0x72, 0xb2);
const GRAY: RGBColor = RGBColor(0x88, 0x88, 0x88);

type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;
type Drawn<T> = Result<T, Box<dyn std::error::Error>>;

/// A point of a plot that is a link.
pub(super) struct Point {
    pub(super) value: f64,
    pub(super) title: String,
    pub(super) link: String,
}

/// A line between two axes that begin at zero.
pub(super) fn line(x_label: &str, y_label: &str, points: &[(f64, f64)]) -> Markup {
    let end = |of: fn(&(f64, f64)) -> f64| points.iter().map(of).fold(1.0, f64::max);
    figure(&format!("{y_label} over {x_label}"), 240, |area| {
        let mut chart = ChartBuilder::on(area)
            .margin(12)
            .x_label_area_size(44)
            .y_label_area_size(76)
            .build_cartesian_2d(0.0..end(|it| it.0), 0.0..end(|it| it.1) * 1.05)?;
        let mut mesh = chart.configure_mesh();
        mesh.x_desc(x_label).y_desc(y_label).y_labels(6).label_style(FONT).axis_style(GRAY);
        mesh.x_label_formatter(&plain).y_label_formatter(&plain);
        mesh.bold_line_style(GRAY.mix(0.25)).max_light_lines(0).draw()?;
        chart.draw_series(LineSeries::new(points.iter().copied(), BLUE.stroke_width(2)))?;
        Ok(Markup::default())
    })
}

/// A row of points for each name, on one axis. A bar leads from zero to the point at `bar`.
pub(super) fn rows(unit: &str, rows: &[(&str, Vec<Point>)], bar: usize) -> Markup {
    let values = rows.iter().flat_map(|(_, points)| points).map(|point| point.value);
    let end = values.fold(f64::MIN_POSITIVE, f64::max) * 1.03;
    let longest = rows.iter().map(|(name, _)| name.chars().count()).max().unwrap_or(0) as u32;
    let count = rows.len() as f64;
    figure(unit, 60 + ROW_HEIGHT * rows.len() as u32, |area| {
        let mut chart = ChartBuilder::on(area)
            .margin(8)
            .margin_left((LETTER_WIDTH * longest + 16).min(WIDTH * 2 / 3))
            .margin_right(24)
            .x_label_area_size(44)
            .build_cartesian_2d(0.0..end.max(0.001), count..0.0)?;
        let mut mesh = chart.configure_mesh();
        mesh.x_desc(unit).x_labels(8).x_label_formatter(&plain).label_style(FONT).axis_style(GRAY);
        mesh.disable_y_mesh().bold_line_style(GRAY.mix(0.25)).max_light_lines(0).draw()?;
        let mut links = Vec::new();
        for (row, (name, points)) in rows.iter().enumerate() {
            let middle = row as f64 + 0.5;
            let corners = [(0.0, middle - 0.3), (points[bar].value, middle + 0.3)];
            chart.draw_series([Rectangle::new(corners, BLUE.mix(0.3).filled())])?;
            let spread = points.iter().map(|point| (point.value, middle));
            chart.draw_series(LineSeries::new(spread, BLUE))?;
            let (left, y) = chart.backend_coord(&(0.0, middle));
            links.push(html! {
                text x=(left - 8) y=(y) dy="4" text-anchor="end" font-size="12" { (name) }
                @for Point { value, title, link } in points {
                    @let (x, _) = chart.backend_coord(&(*value, middle));
                    a href=(link) { circle cx=(x) cy=(y) r="4" { title { (title) } } }
                }
            });
        }
        Ok(html! { @for row in links { (row) } })
    })
}

/// Lets `draw` plot, and puts what it returns on top: `plotters` has no links.
fn figure(label: &str, height: u32, draw: impl FnOnce(&Area<'_>) -> Drawn<Markup>) -> Markup {
    let mut plot = String::new();
    let area = SVGBackend::with_string(&mut plot, (WIDTH, height)).into_drawing_area();
    let on_top = draw(&area).expect("a string takes any drawing");
    drop(area);
    html! {
        .plot {
            svg viewBox={ "0 0 " (WIDTH) " " (height) } role="group" aria-label=(label) {
                (PreEscaped(plot)) (on_top)
            }
        }
    }
}

/// A number without zeros after its last digit.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "plotters asks for a reference")]
fn plain(value: &f64) -> String {
    ((value * 1e6).round() / 1e6).to_string()
}
